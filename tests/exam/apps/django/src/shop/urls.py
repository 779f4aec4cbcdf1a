from django.db import DatabaseError
from django.http import HttpResponse, JsonResponse
from django.urls import path

from .models import Product


def healthz(request):
    return HttpResponse("ok")


def items(request):
    try:
        products = list(Product.objects.values()[:20])
    except DatabaseError as error:
        print("database:", error)
        return JsonResponse({"error": "unavailable"}, status=503)
    return JsonResponse({"items": [each["name"] for each in products]})


urlpatterns = [path("healthz", healthz), path("items", items)]
