package splitbrain;

import dslabs.framework.Address;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/** An address such as "server1". It prints and sorts like the addresses in the course's tests. */
final class Name implements Address {
  private static final Map<String, Name> INSTANCES = new ConcurrentHashMap<>();

  private final String text;

  private Name(String text) {
    this.text = text;
  }

  /** Equal names are one object: the course's tests never copy addresses, so == works there. */
  static Name of(String text) {
    return INSTANCES.computeIfAbsent(text, Name::new);
  }

  private Object readResolve() {
    return of(text);
  }

  @Override
  public int compareTo(Address other) {
    return other instanceof Name ? text.compareTo(other.toString()) : 1;
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof Name && text.equals(other.toString());
  }

  @Override
  public int hashCode() {
    return text.hashCode();
  }

  @Override
  public String toString() {
    return text;
  }
}
