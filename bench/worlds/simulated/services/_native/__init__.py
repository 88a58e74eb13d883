"""Methods of systems/services in C++, behind one binding."""
