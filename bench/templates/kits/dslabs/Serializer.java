package splitbrain;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.ObjectInputStream;
import java.io.ObjectOutputStream;
import java.io.ObjectStreamClass;
import java.io.OutputStream;
import java.util.HashMap;
import java.util.Map;

/** Java serialization that identifies a class by its name alone, which keeps messages small. */
final class Serializer {
  private static final Map<String, ObjectStreamClass> DESCRIPTORS = new HashMap<>();

  static byte[] toBytes(Object object) {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    try (Output output = new Output(bytes)) {
      output.writeObject(object);
    } catch (IOException error) {
      throw new IllegalArgumentException("messages and timers must be Serializable: " + error);
    }
    return bytes.toByteArray();
  }

  static Object fromBytes(byte[] bytes) {
    try (Input input = new Input(bytes)) {
      return input.readObject();
    } catch (IOException | ClassNotFoundException error) {
      throw new IllegalArgumentException("messages and timers must be Serializable: " + error);
    }
  }

  private static final class Output extends ObjectOutputStream {
    Output(OutputStream bytes) throws IOException {
      super(bytes);
      enableReplaceObject(true);
    }

    @Override
    protected void writeClassDescriptor(ObjectStreamClass descriptor) throws IOException {
      writeUTF(descriptor.getName());
    }

    @Override
    protected Object replaceObject(Object object) {
      return SerialProxy.replace(object);
    }
  }

  private static final class Input extends ObjectInputStream {
    Input(byte[] bytes) throws IOException {
      super(new ByteArrayInputStream(bytes));
      enableResolveObject(true);
    }

    /** The course's tests do not copy immutable values, so == works on constants there. */
    @Override
    protected Object resolveObject(Object object) {
      if (object instanceof String) {
        return ((String) object).intern();
      } else if (object instanceof Integer) {
        return Integer.valueOf((int) object);
      } else if (object instanceof Long) {
        return Long.valueOf((long) object);
      } else if (object instanceof Boolean) {
        return Boolean.valueOf((boolean) object);
      }
      return object;
    }

    @Override
    protected ObjectStreamClass readClassDescriptor() throws IOException, ClassNotFoundException {
      String name = readUTF();
      if (!DESCRIPTORS.containsKey(name)) {
        DESCRIPTORS.put(name, ObjectStreamClass.lookupAny(Class.forName(name)));
      }
      return DESCRIPTORS.get(name);
    }

    @Override
    protected Class<?> resolveClass(ObjectStreamClass descriptor) {
      return descriptor.forClass();
    }
  }
}
