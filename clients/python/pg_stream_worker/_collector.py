"""Tells a call that the garbage collector makes from one that the program makes."""

import functools
import gc
import threading

state = threading.local()


@functools.cache
def watch() -> None:
    gc.callbacks.append(lambda phase, _: setattr(state, "phase", phase))


def is_caller() -> bool:
    return getattr(state, "phase", None) == "start"
