package dslabs.framework;

import java.io.Serializable;

public interface Message extends Serializable {}
