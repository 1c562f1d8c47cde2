import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import jakarta.jms.Connection;
import jakarta.jms.InvalidDestinationException;
import jakarta.jms.JMSException;
import jakarta.jms.Session;
import java.util.List;
import java.util.Map;
import org.apache.qpid.jms.message.JmsMessageSupport;
import org.junit.Test;

/** Non-durable, durable and shared subscriptions. */
public final class Subscriptions extends Scenario {
  private Connection identified() throws JMSException {
    return connect("jms.clientID=" + name);
  }

  @Test public void everySubscriberGetsLaterMessages() throws Exception {
    send(topic, "early");
    var exact = session.createConsumer(topic);
    var wildcard = session.createConsumer(session.createTopic(name + ".#"));
    send(topic, "late");
    expectOnly(exact, "late");
    assertEquals(topic, expect(wildcard, "late").getJMSDestination());
  }

  @Test public void noLocalSkipsTheWholeConnection() throws Exception {
    var consumer = connection.createSession().createConsumer(topic, null, true);
    send(topic, "own");
    send(connect("").createSession(), topic, "other");
    expectOnly(consumer, "other");
  }

  @Test public void durableNoLocalSkipsTheClientId() throws Exception {
    try (var client = identified()) {
      client.createSession().createDurableConsumer(topic, "s", null, true);
    }
    var client = identified().createSession();
    send(client, topic, "own");
    send(topic, "other");
    expectOnly(client.createDurableConsumer(topic, "s", null, true), "other");
  }

  @Test public void durableCollectsWhileOffline() throws Exception {
    try (var client = identified()) {
      var consumer = client.createSession(Session.CLIENT_ACKNOWLEDGE).createDurableConsumer(topic, "s", "n > 1", false);
      send(topic, "unacknowledged", Map.of("n", 2));
      next(consumer);
    }
    send(topic, "filtered", Map.of("n", 1));
    send(topic, "offline", Map.of("n", 2));
    expectOnly(connect("jms.clientID=other" + name).createSession().createDurableConsumer(topic, "s", "n > 1", false));
    var consumer = identified().createSession().createDurableConsumer(topic, "s", "n > 1", false);
    expectOnly(consumer, "unacknowledged", "offline");
  }

  @Test public void anotherSelectorReplacesTheSubscription() throws Exception {
    var client = identified().createSession();
    client.createDurableConsumer(topic, "s", "n > 0", false).close();
    send(topic, "old", Map.of("n", 2));
    var consumer = client.createDurableConsumer(topic, "s", "n > 1", false);
    send(topic, "filtered", Map.of("n", 1));
    send(topic, "new", Map.of("n", 2));
    expectOnly(consumer, "new");
  }

  @Test public void anotherTopicReplacesTheSubscription() throws Exception {
    var client = identified().createSession();
    var other = session.createTopic(name + ".other");
    client.createDurableConsumer(topic, "s").close();
    send(topic, "old");
    var consumer = client.createDurableConsumer(other, "s");
    send(topic, "wrong topic");
    send(other, "new");
    expectOnly(consumer, "new");
  }

  @Test public void unsubscribeDiscardsMessages() throws Exception {
    try (var client = identified()) {
      client.createSession().createDurableConsumer(topic, "s");
    }
    send(topic, "discarded");
    var client = identified().createSession();
    client.unsubscribe("s");
    assertThrows(InvalidDestinationException.class, () -> client.unsubscribe("s"));
    expectOnly(client.createDurableConsumer(topic, "s"));
  }

  @Test public void sharedEndsWithItsLastConsumer() throws Exception {
    var one = pulling(Session.AUTO_ACKNOWLEDGE).createSharedConsumer(topic, name);
    var two = pulling(Session.AUTO_ACKNOWLEDGE).createSharedConsumer(topic, name);
    send(topic, "a", "b", "c");
    expect(one, "a");
    one.close();
    expect(two, "b");
    two.close();
    // Artemis deletes the subscription in the background.
    long deadline = System.currentTimeMillis() + TIMEOUT;
    while (sharedHasMessage()) {
      assertTrue("the subscription still has its message", System.currentTimeMillis() < deadline);
    }
  }

  private boolean sharedHasMessage() throws JMSException {
    try (var probe = connection.createSession(Session.CLIENT_ACKNOWLEDGE)) {
      var message = probe.createSharedConsumer(topic, name).receiveNoWait();
      if (message != null) {
        message.setIntProperty(JmsMessageSupport.JMS_AMQP_ACK_TYPE, JmsMessageSupport.RELEASED);
        message.acknowledge();
      }
      return message != null;
    }
  }

  @Test public void sharedDurableOutlivesItsConsumers() throws Exception {
    session.createSharedDurableConsumer(topic, name).close();
    send(topic, "a", "b", "c");
    try (var one = pulling(Session.AUTO_ACKNOWLEDGE).createSharedDurableConsumer(topic, name);
        var two = pulling(Session.AUTO_ACKNOWLEDGE).createSharedDurableConsumer(topic, name)) {
      expect(one, "a");
      expect(two, "b");
    }
    session.unsubscribe(name);
    expectOnly(session.createSharedDurableConsumer(topic, name));
  }

  @Test public void clientIdAndDurabilityScopeTheName() throws Exception {
    var client = identified().createSession();
    var consumers = List.of(
        session.createSharedConsumer(topic, name), session.createSharedDurableConsumer(topic, name),
        client.createSharedConsumer(topic, name), client.createSharedDurableConsumer(topic, name));
    send(topic, "a");
    for (var consumer : consumers) {
      expectOnly(consumer, "a");
    }
  }

  @Test public void sharedWithinOneConnection() throws Exception {
    var client = connect("jms.prefetchPolicy.all=0&jms.clientID=" + name);
    var one = client.createSession().createSharedDurableConsumer(topic, "s");
    var two = client.createSession().createSharedDurableConsumer(topic, "s");
    send(topic, "a", "b");
    expect(one, "a");
    expectOnly(two, "b");
  }

  @Test public void activeSharedSubscriptionCannotBeChanged() throws Exception {
    var consumer = session.createSharedDurableConsumer(topic, name);
    var other = connect("").createSession();
    assertThrows(JMSException.class, () -> other.createSharedDurableConsumer(topic, name, "n = 1"));
    send(topic, "a");
    expect(consumer, "a");
  }
}
