"""The native reader of transactions: C++ headers without Python in them, behind one binding."""
