package dslabs.framework;

import java.io.Serializable;

public interface Result extends Serializable {}
