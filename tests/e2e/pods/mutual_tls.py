"""A program for pods that connects two of them by mutual TLS, with the files of their projected volume.

`mutual_tls.py serve` replies to each client with its SPIFFE ID. `mutual_tls.py ADDRESS NAME` prints that reply.
"""

import socket
import ssl
import sys

PORT = 8443


def new_context(protocol: int) -> ssl.SSLContext:
    context = ssl.SSLContext(protocol)
    context.verify_mode = ssl.CERT_REQUIRED
    context.load_cert_chain("/certs/id.pem")
    context.load_verify_locations("/certs/ca.pem")
    return context


def serve() -> None:
    context = new_context(ssl.PROTOCOL_TLS_SERVER)
    with socket.create_server(("", PORT)) as listener:
        while True:
            try:
                with context.wrap_socket(listener.accept()[0], server_side=True) as connection:
                    connection.sendall(dict(connection.getpeercert()["subjectAltName"])["URI"].encode())
            except OSError as error:  # The readiness probe hangs up at once.
                print(error, flush=True)


def call(address: str, name: str) -> None:
    plain = socket.create_connection((address, PORT), timeout=30)
    with new_context(ssl.PROTOCOL_TLS_CLIENT).wrap_socket(plain, server_hostname=name) as connection:
        print(connection.recv(1024).decode())


if __name__ == "__main__":
    serve() if sys.argv[1] == "serve" else call(*sys.argv[1:])
