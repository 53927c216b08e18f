"""The pauses after errors of the worker itself."""

import asyncio
import random

FIRST_SECONDS = 0.05
LAST_SECONDS = 1.0


class Backoff:
    def __init__(self) -> None:
        self.seconds = FIRST_SECONDS

    def reset(self) -> None:
        self.seconds = FIRST_SECONDS

    async def sleep(self) -> None:
        seconds, self.seconds = self.seconds, min(self.seconds * 2, LAST_SECONDS)
        await asyncio.sleep(seconds * random.uniform(0.5, 1))
