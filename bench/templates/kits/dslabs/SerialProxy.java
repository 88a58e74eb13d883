package splitbrain;

import java.io.Serializable;
import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * Represents an object that is not Serializable by the values of its fields. The course's tests
 * copy messages by reflection, so they accept such objects too.
 */
final class SerialProxy implements Serializable {
  private final Class<?> type;
  private final Object[] values;

  private SerialProxy(Class<?> type, Object[] values) {
    this.type = type;
    this.values = values;
  }

  /** Returns the object, or a Serializable replacement. Views such as keySet() become copies. */
  static Object replace(Object object) {
    if (needsProxy(object.getClass())) {
      return new SerialProxy(object.getClass(), valuesOf(object));
    } else if (object instanceof Serializable) {
      return object;
    } else if (object instanceof Optional) {
      return new SerialProxy(Optional.class, new Object[] {((Optional<?>) object).orElse(null)});
    } else if (object instanceof Map) {
      return new LinkedHashMap<>((Map<?, ?>) object);
    } else if (object instanceof Set) {
      return new LinkedHashSet<>((Set<?>) object);
    } else if (object instanceof Collection) {
      return new ArrayList<>((Collection<?>) object);
    }
    return object;
  }

  /** Superclasses count too, because serialization would silently skip their fields. */
  private static boolean needsProxy(Class<?> type) {
    return isLabClass(type)
        && (!Serializable.class.isAssignableFrom(type) || needsProxy(type.getSuperclass()));
  }

  private static boolean isLabClass(Class<?> type) {
    return type.getName().startsWith("dslabs.");
  }

  private static List<Field> fieldsOf(Class<?> type) {
    List<Field> fields = new ArrayList<>();
    for (Class<?> each = type; each != null; each = each.getSuperclass()) {
      for (Field field : each.getDeclaredFields()) {
        if ((field.getModifiers() & (Modifier.STATIC | Modifier.TRANSIENT)) == 0) {
          field.setAccessible(true);
          fields.add(field);
        }
      }
    }
    return fields;
  }

  private static Object[] valuesOf(Object object) {
    List<Object> values = new ArrayList<>();
    try {
      for (Field field : fieldsOf(object.getClass())) {
        values.add(field.get(object));
      }
    } catch (IllegalAccessException error) {
      throw new IllegalStateException(error);
    }
    return values.toArray();
  }

  /** Deserialization calls this method to restore the original object. */
  private Object readResolve() throws ReflectiveOperationException {
    if (type == Optional.class) {
      return Optional.ofNullable(values[0]);
    }
    List<Field> fields = fieldsOf(type);
    if (type.getSuperclass().getName().equals("java.lang.Record")) { // Its fields cannot be set.
      Class<?>[] types = fields.stream().map(Field::getType).toArray(Class<?>[]::new);
      Constructor<?> constructor = type.getDeclaredConstructor(types);
      constructor.setAccessible(true);
      return constructor.newInstance(values);
    }
    Object object = allocate();
    for (int i = 0; i < values.length; i++) {
      fields.get(i).set(object, values[i]);
    }
    return object;
  }

  /** Creates an instance without running a constructor. */
  private Object allocate() throws ReflectiveOperationException {
    Class<?> unsafe = Class.forName("sun.misc.Unsafe");
    Field instance = unsafe.getDeclaredField("theUnsafe");
    instance.setAccessible(true);
    return unsafe.getMethod("allocateInstance", Class.class).invoke(instance.get(null), type);
  }
}
