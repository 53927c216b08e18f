"""A backend for the tasks of Django 6, and the application that has its worker command."""

from ._backend import StreamBackend

__all__ = ["StreamBackend"]
