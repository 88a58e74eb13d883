package dslabs.common;

import dslabs.framework.Address;
import dslabs.framework.Command;
import dslabs.framework.Message;

/** A request with the number 0 only reads, and is never deduplicated. */
public record Request(Address client, int number, Command command) implements Message {}
