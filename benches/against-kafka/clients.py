"""A Java or Go client as a load of `run`: one process for all rounds with a broker."""

import pathlib
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent


def java(classpath: str, program: str) -> list[str]:
    return ["java", "-Xmx1g", "-Xms1g", "-cp", classpath, str(HERE / program)]


def go(program: str, binary: str) -> list[str]:
    """Builds it with the modules of the tests."""
    modules = HERE / "../../tests/clients/go"
    subprocess.run(["go", "build", "-o", binary, HERE / program], cwd=modules, check=True)
    return [binary]


class Client:
    """It ends with this process, which closes its input."""

    def __init__(self, program: list[str], *arguments: object) -> None:
        command = [*program, *map(str, arguments)]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.pid = self.process.pid

    def one_round(self, line: str = "") -> dict[str, float]:
        """Gives the program a line of input, and returns its rate."""
        assert self.process.stdin and self.process.stdout
        print(line, file=self.process.stdin, flush=True)
        for output in self.process.stdout:
            name, _, value = output.partition(" ")
            if name == "mb_per_second":
                return {name: float(value)}
        sys.exit(f"the client ended with exit code {self.process.wait()}")
