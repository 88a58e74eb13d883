package splitbrain;

import dslabs.framework.Address;

/** An address such as "server1". It prints and sorts like the addresses in the course's tests. */
final class Name implements Address {
  private final String text;

  Name(String text) {
    this.text = text;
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
