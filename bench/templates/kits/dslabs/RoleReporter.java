package splitbrain;

import dslabs.framework.Address;
import java.util.function.Consumer;
import org.apache.commons.lang3.reflect.FieldUtils;

/** Reports whether the last view that a PBServer received makes it the primary. */
final class RoleReporter implements Consumer<Object> {
  private final Address server;
  private final FactFile facts = new FactFile();
  private Boolean wasPrimary;

  RoleReporter(Address server) {
    this.server = server;
  }

  @Override
  public void accept(Object event) {
    if (event.getClass().getSimpleName().equals("ViewReply")) {
      Boolean isPrimary = server.equals(primaryIn(event));
      if (!isPrimary.equals(wasPrimary)) {
        facts.reportRole(isPrimary);
      }
      wasPrimary = isPrimary;
    }
  }

  /** The handout's classes are not public. */
  private static Object primaryIn(Object reply) {
    try {
      Object view = FieldUtils.readField(reply, "view", true);
      return view == null ? null : FieldUtils.readField(view, "primary", true);
    } catch (IllegalAccessException | IllegalArgumentException error) {
      return null; // The solution has renamed a field. A run without a known leader says so.
    }
  }
}
