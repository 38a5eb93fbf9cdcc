"""The parts of tools/tidy.py and tools/lint_python.py, and the lists that they read."""
