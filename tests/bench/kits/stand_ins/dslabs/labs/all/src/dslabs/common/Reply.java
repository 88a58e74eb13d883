package dslabs.common;

import dslabs.framework.Message;
import dslabs.framework.Result;

public record Reply(int number, Result result) implements Message {}
