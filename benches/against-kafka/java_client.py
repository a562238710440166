"""One of Kafka's Java clients as a load of `run`: one process for all rounds with a broker."""

import pathlib
import subprocess
import sys


class JavaClient:
    """It ends with this process, which closes its input."""

    def __init__(self, classpath: str, program: str, *arguments: object) -> None:
        source = str(pathlib.Path(__file__).with_name(program))
        command = ["java", "-Xmx1g", "-Xms1g", "-cp", classpath, source, *map(str, arguments)]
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
        sys.exit(f"the Java client ended with exit code {self.process.wait()}")
