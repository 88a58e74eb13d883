package dslabs.kvstore;

import dslabs.framework.Application;
import dslabs.framework.Command;
import dslabs.framework.Result;
import java.util.HashMap;
import java.util.Map;

public class KVStore implements Application {
  public interface Keyed extends Command {
    String key();
  }

  public record Get(String key) implements Keyed {}
  public record Put(String key, String value) implements Keyed {}
  public record Append(String key, String value) implements Keyed {}
  public record GetResult(String value) implements Result {}
  public record KeyNotFound() implements Result {}
  public record PutOk() implements Result {}
  public record AppendResult(String value) implements Result {}

  private final Map<String, String> data = new HashMap<>();

  public Result execute(Command command) {
    if (command instanceof Put put) {
      data.put(put.key, put.value);
      return new PutOk();
    }
    if (command instanceof Append append) {
      return new AppendResult(data.merge(append.key, append.value, String::concat));
    }
    String value = data.get(((Get) command).key);
    return value == null ? new KeyNotFound() : new GetResult(value);
  }
}
