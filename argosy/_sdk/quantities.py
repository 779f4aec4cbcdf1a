"""The public parser of resource quantities, which has the API server's own rules."""

from decimal import Decimal

from argosy._kube.objects import quantity


def parse_quantity(value: str | float) -> Decimal:
    """Return the exact number that a quantity stands for, such as 0.5 for `500m` and 2048 for `2Ki`.

    As in Kubernetes, it is rounded up to nine decimal places. Raises ValueError if it is not a valid quantity.
    """
    try:
        whole, nanos = divmod(abs(number := quantity.parse(value).nano), quantity.NANOS_PER_UNIT)
    except quantity.QuantityError as error:
        raise ValueError(f"invalid quantity {value!r}: {error}") from None
    return Decimal(f"{'-' if number < 0 else ''}{whole}.{nanos:09}".rstrip("0").rstrip("."))
