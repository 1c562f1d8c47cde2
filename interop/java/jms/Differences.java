import static org.junit.Assert.assertEquals;

import jakarta.jms.DeliveryMode;
import jakarta.jms.JMSException;
import jakarta.jms.Message;
import jakarta.jms.Session;
import java.util.List;
import java.util.Map;
import org.apache.qpid.jms.JmsTemporaryQueue;
import org.junit.Test;
import org.junit.function.ThrowingRunnable;

/** Where the brokers differ, with the result on each. interop/README.md lists these. */
public final class Differences extends Scenario {
  private static final boolean ARTEMIS = Boolean.getBoolean("artemis");

  private static void assertResult(Object onArtemis, Object onHyroute, Object actual) {
    assertEquals(ARTEMIS ? onArtemis : onHyroute, actual);
  }

  /** Returns "ok", or the name of the JMS exception. */
  private static String outcome(ThrowingRunnable action) throws Throwable {
    try {
      action.run();
      return "ok";
    } catch (JMSException e) {
      return e.getClass().getSimpleName();
    }
  }

  @Test public void prefixesAreNotPartOfTheName() throws Exception {
    for (var prefix : List.of("", "queue://", "queue:///", "/queue/")) {
      send(session.createQueue(prefix + name), "m");
    }
    assertResult(1, 4, browse(session.createQueue(name), null).size());
  }

  @Test public void sendingToAWildcard() throws Throwable {
    var pattern = session.createTopic(name + ".*");
    assertResult("JMSException", "InvalidDestinationException", outcome(() -> send(pattern, "m")));
  }

  @Test public void consumingFromAWildcardQueue() throws Throwable {
    var pattern = session.createQueue(name + ".*");
    assertResult("ok", "InvalidDestinationException", outcome(() -> session.createConsumer(pattern)));
  }

  @Test public void sendingToADeletedTemporaryQueue() throws Throwable {
    var temporary = connect("").createSession().createTemporaryQueue();
    var replyTo = new JmsTemporaryQueue(temporary.getQueueName());
    temporary.delete();
    assertResult("ok", "ok", outcome(() -> send(replyTo, "m")));
  }

  @Test public void unsubscribingWhileAnotherConnectionConsumes() throws Throwable {
    connect("").createSession().createSharedDurableConsumer(topic, name);
    assertResult("ok", "JMSException", outcome(() -> session.unsubscribe(name)));
  }

  @Test public void tenRollbacksMakeADeadLetter() throws Exception {
    var poison = session.createTextMessage("poison");
    poison.setStringProperty("test", name);
    session.createProducer(queue).send(poison, DeliveryMode.PERSISTENT, Message.DEFAULT_PRIORITY, 3_600_000);
    send(queue, "good");
    var transacted = pulling(Session.SESSION_TRANSACTED);
    var consumer = transacted.createConsumer(queue);
    for (int attempt = 1; attempt <= 10; attempt++) {
      assertEquals(attempt, deliveries(expect(consumer, "poison")));
      transacted.rollback();
    }
    expect(consumer, "good");
    var deadLetters = session.createQueue(ARTEMIS ? "DLQ" : "dead-letters");
    var reading = connect("jms.validatePropertyNames=false").createSession();
    var letter = expect(reading.createConsumer(deadLetters, "test = '" + name + "'"), "poison");
    if (!ARTEMIS) {
      assertEquals(queue.getQueueName(), letter.getStringProperty("original-queue"));
      assertEquals(0, letter.getJMSExpiration());
    }
  }

  @Test public void duplicateDetection() throws Throwable {
    for (var text : List.of("a", "b")) {
      assertResult("ok", "JMSException", outcome(() -> send(queue, text, Map.of("_AMQ_DUPL_ID", name))));
    }
    assertResult(List.of("a"), List.of(), browse(queue, null));
  }

  @Test public void browsingANameWithParameters() throws Exception {
    var prices = session.createQueue(name + "?last-value-key=item");
    for (var text : List.of("old", "new")) {
      send(prices, text, Map.of("item", "apples"));
    }
    assertResult(List.of(), List.of("new"), browse(prices, null));
  }

  @Test public void negativeSequenceClosesAGroup() throws Exception {
    var one = pulling(Session.AUTO_ACKNOWLEDGE).createConsumer(queue);
    send(queue, "last", Map.of("JMSXGroupID", "g", "JMSXGroupSeq", -1));
    expect(one, "last");
    send(queue, "next", Map.of("JMSXGroupID", "g"));
    assertResult(true, false, session.createConsumer(queue).receiveNoWait() != null);
  }

  @Test public void namedQueueOfATopicAsAJmsQueue() throws Exception {
    var audit = topic.getTopicName() + "::" + name;
    pulling(Session.AUTO_ACKNOWLEDGE).createConsumer(session.createTopic(audit));
    send(topic, "m");
    assertResult(true, true, session.createConsumer(session.createQueue(audit)).receiveNoWait() != null);
  }

  @Test public void artemisIdentifiersInSelectors() throws Exception {
    send(queue, "m", Map.of("n", 5));
    assertResult(List.of("m"), List.of(), browse(queue, "AMQPriority = 4"));
  }

  @Test public void nonAsciiIdentifiersInSelectors() throws Throwable {
    var unchecked = connect("jms.validateSelector=false").createSession();
    assertResult("JMSException", "ok", outcome(() -> unchecked.createConsumer(queue, "größe = 1")));
  }

  @Test public void integerDivisionInSelectors() throws Exception {
    send(queue, "m", Map.of("n", 5));
    assertResult(List.of(), List.of("m"), browse(queue, "n / 2 = 2"));
  }
}
