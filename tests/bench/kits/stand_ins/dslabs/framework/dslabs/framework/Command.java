package dslabs.framework;

import java.io.Serializable;

public interface Command extends Serializable {}
