import asyncio
import os
import signal

import asyncpg
import grpc
import shop_pb2
import shop_pb2_grpc
from grpc_health.v1 import health, health_pb2_grpc
from grpc_reflection.v1alpha import reflection

DATABASE = {"host": "postgres", "user": "app", "database": "app", "password": os.environ["DB_PASSWORD"]}


class Catalog(shop_pb2_grpc.CatalogServicer):
    def __init__(self, pool):
        self.pool = pool

    async def fetch(self, query, *values):
        async with self.pool.acquire(timeout=4) as connection:
            try:
                return await connection.fetch(query, *values, timeout=4)
            except TimeoutError, asyncio.CancelledError:
                # The pool would wait for the server to cancel the query, which a dead connection never confirms.
                connection.terminate()
                raise

    async def List(self, request, context):
        try:
            rows = await self.fetch("SELECT name FROM items LIMIT $1", request.limit or 20)
        except (OSError, asyncpg.PostgresError, asyncpg.InterfaceError) as error:
            await context.abort(grpc.StatusCode.UNAVAILABLE, repr(error))
        return shop_pb2.Items(names=[row["name"] for row in rows])


async def main():
    stopping = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopping.set)
    pool = await asyncpg.create_pool(**DATABASE, min_size=0, max_size=10, timeout=4)
    server = grpc.aio.server()
    shop_pb2_grpc.add_CatalogServicer_to_server(Catalog(pool), server)
    health_pb2_grpc.add_HealthServicer_to_server(health.aio.HealthServicer(), server)
    reflection.enable_server_reflection(["shop.Catalog", reflection.SERVICE_NAME], server)
    server.add_insecure_port("0.0.0.0:50051")
    await server.start()
    await stopping.wait()
    await server.stop(30)
    pool.terminate()


asyncio.run(main())
