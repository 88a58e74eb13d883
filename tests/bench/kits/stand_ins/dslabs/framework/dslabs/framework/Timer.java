package dslabs.framework;

import java.io.Serializable;

public interface Timer extends Serializable {}
