"""The native kernel: C++ engines behind one binding (binding.cpp), which linearizability/engines/kernel.py wraps."""
