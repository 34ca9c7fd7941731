"""With this file, `python -m unittest tests/FOLDER/FILE.py` finds this folder, not the client's."""
