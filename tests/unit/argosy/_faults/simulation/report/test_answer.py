"""Test the sentences that open a report."""

from msgspec.structs import replace

from argosy._faults.simulation.report.answer import summarize, write_answer
from argosy._faults.simulation.result import Study, Variant, Variation, WorkloadResult
from tests.page.studies import comparison, run_of, spiking_workload, steps, study_of


def answer(study: Study) -> list[str]:
    return write_answer(study, summarize(study))


def test_one_run_names_the_loss_its_main_cause_and_the_slowest_phase() -> None:
    assert answer(study_of(run_of(spiking_workload(), spiking_workload("quick", boot_s=70)))) == [
        "3.89% of the requests were lost (112,000 of 2,880,000), mostly because new pods were waiting for nodes to "
        "boot.",
        "web took 2m30s to catch up with the spike at 10m, including 1m30s waiting for nodes to boot.",
    ]


def test_a_spike_that_was_never_served_outranks_a_longer_one_that_was() -> None:
    capped = spiking_workload("capped", boot_s=0)
    capped = replace(capped, spikes=(replace(capped.spikes[0], outcome="never", limit="max_replicas"),))
    assert answer(study_of(run_of(spiking_workload(), capped)))[1] == (
        "capped never had enough capacity for the spike at 10m: the autoscaler was at its maximum number of replicas."
    )


def test_a_run_without_load_does_not_claim_that_nothing_was_lost() -> None:
    idle = WorkloadResult(kind="Deployment", namespace="shop", name="idle", ready_pods=steps({0: 1}))
    assert answer(study_of(run_of(idle))) == ["No load was simulated. Up to 1 pod ran on up to 4 nodes."]


def test_a_queue_is_mentioned_because_it_loses_nothing() -> None:
    worker = replace(spiking_workload("worker"), lost={}, spikes=(), queue_length=steps({0: 0, 9: 1200}))
    assert answer(study_of(run_of(worker))) == [
        "None of the 1,440,000 requests was lost.",
        "The queue of worker held up to 1,200 messages.",
    ]


def test_seeds_give_the_range() -> None:
    first, *_, last = answer(study_of(*comparison().variants[0].runs))
    assert first.startswith("With seed 1, 4.17% of the requests were lost")
    assert last == "Over 3 seeds, the loss was between 4.17% and 4.72%."


def test_variants_are_ranked_by_their_median_loss() -> None:
    assert answer(comparison()) == [
        "spare lost the fewest requests (1.67%) and cost 0.80.",
        "In comparison, base lost 4.44% and cost 0.50.",
        "base lost requests mostly because new pods were waiting for nodes to boot.",
        "Failed assertions: 1 of 2.",
    ]


def test_variants_with_the_same_loss_are_ranked_by_cost() -> None:
    safe = replace(spiking_workload(), lost={})
    study = Study((Variant("big", (run_of(safe, cost=2),)), Variant("small", (run_of(safe, cost=1),))))
    assert answer(study) == ["Every variant lost none of the requests.", "small cost 1.00; big cost 2.00."]


def test_a_cheap_variant_that_never_drains_its_queue_comes_last() -> None:
    def variant(name: str, lengths: dict[float, float], cost: float) -> Variant:
        return Variant(name, (run_of(replace(spiking_workload(), lost={}, queue_length=steps(lengths)), cost=cost),))

    first, lengths, *_ = answer(Study((variant("small", {0: 900}, 1), variant("big", {0: 2000, 60: 0}, 2))))
    assert first == "big had the smallest backlog."
    assert lengths.endswith("900 on average and 900 at the end for small.")


def test_no_variant_wins_if_an_assumed_input_makes_the_ranges_overlap() -> None:
    base, spare = comparison().variants
    varied = replace(spare.runs[0], variations=(Variation(("bootTime",), True, base.runs[1]),))
    first, ranges, *_ = answer(Study((base, replace(spare, runs=(varied,)))))
    assert first == "The simulation cannot tell whether spare or base loses the fewest requests."
    assert ranges.endswith("to 4.44% for spare; 4.17% to 4.72% for base.")


def timed(name: str, lost: float, p95_s: float, pods: int = 3) -> Variant:
    web = replace(spiking_workload(), lost={"hpa": lost}, latency_s={"p95": p95_s}, ready_pods=steps({0: pods}))
    return Variant(name, (run_of(web),))


def test_latency_decides_between_variants_that_lose_about_as_little() -> None:
    variants = (timed("fixed", 0, 0.424), timed("tuned", 400, 0.312), timed("hpa", 300, 0.305))
    assert answer(Study(variants))[:3] == [
        "hpa and tuned had the lowest latency.",
        "The estimated p95 latency was 305ms for hpa; 312ms for tuned; 424ms for fixed.",
        "fixed lost no requests and cost 0.50.",
    ]


def test_latency_does_not_make_up_for_a_real_loss() -> None:
    sentences = answer(Study((timed("fast", 20_000, 0.1), timed("safe", 0, 0.4))))
    assert sentences[0] == "safe lost no requests and cost 0.50."
    assert "The estimated p95 latency was 400ms for safe; 100ms for fast." in sentences


def test_no_variant_is_the_fastest_if_the_ranges_overlap() -> None:
    fast, slow = timed("fast", 0, 0.1), timed("slow", 0, 0.4)
    varied = replace(fast.runs[0], variations=(Variation(("startup",), True, slow.runs[0]),))
    first, *_ = answer(Study((replace(fast, runs=(varied,)), slow)))
    assert first == "The simulation cannot tell whether fast or slow has the lower latency."


def test_pod_hours_tell_variants_on_the_same_nodes_apart() -> None:
    study = Study((timed("big", 0, 0.1, pods=8), timed("small", 0, 0.105)))
    assert answer(study)[1:] == ["Each cost 0.50.", "The pod hours were 3.00 for small; 8.00 for big."]
