"""Usage: send|receive ADDRESS SECONDS. One TCP upload at full speed, which ends after this time."""

import signal
import socket
import sys

PORT = 5001
CHUNK = bytes(1 << 16)


def send(address: str) -> None:
    with socket.create_connection((address, PORT)) as connection:
        while True:
            connection.sendall(CHUNK)


def receive(address: str) -> None:
    with socket.create_server((address, PORT)) as server:
        print("listening", flush=True)
        with server.accept()[0] as connection:
            while connection.recv(len(CHUNK)):
                pass


if __name__ == "__main__":
    signal.alarm(int(sys.argv[3]))
    {"send": send, "receive": receive}[sys.argv[1]](sys.argv[2])
