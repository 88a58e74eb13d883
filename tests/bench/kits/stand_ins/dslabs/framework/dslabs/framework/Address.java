package dslabs.framework;

import java.io.Serializable;

public interface Address extends Comparable<Address>, Serializable {
  default Address rootAddress() {
    return this;
  }
}
