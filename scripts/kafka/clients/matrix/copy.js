// Copies a topic exactly once with kafkajs, and starts again after an error.
const { Kafka, Partitioners, logLevel } = require("kafkajs");
const { setTimeout: sleep } = require("node:timers/promises");

const [brokers, input, output] = process.argv.slice(2);

async function forward(producer, { partition, message }) {
  const transaction = await producer.transaction();
  await transaction.send({ topic: output, messages: [{ key: message.key, value: message.value }] });
  const partitions = [{ partition, offset: String(Number(message.offset) + 1) }];
  await transaction.sendOffsets({ consumerGroupId: output, topics: [{ topic: input, partitions }] });
  await transaction.commit();
}

async function copy(producer, consumer) {
  await producer.connect();
  await (await producer.transaction()).abort(); // This fences the previous producer before the offsets are read.
  await consumer.connect();
  await consumer.subscribe({ topic: input, fromBeginning: true });
  await new Promise((_, fail) => {
    let failed = false;
    const stop = (error) => {
      failed = true;
      fail(error);
    };
    consumer.on(consumer.events.CRASH, (event) => stop(event.payload.error));
    consumer.run({ autoCommit: false, eachMessage: async (m) => failed || forward(producer, m).catch(stop) }).catch(stop);
  });
}

async function main() {
  for (;;) {
    const kafka = new Kafka({ brokers: brokers.split(","), logLevel: logLevel.NOTHING });
    const producer = kafka.producer({
      transactionalId: output, idempotent: true, maxInFlightRequests: 1, retry: { retries: 5 }, createPartitioner: Partitioners.DefaultPartitioner,
    });
    const consumer = kafka.consumer({ groupId: output, sessionTimeout: 15000, maxWaitTimeInMs: 1000, retry: { restartOnFailure: async () => false } });
    await copy(producer, consumer).catch((error) => console.error("starting again:", error.message));
    await Promise.allSettled([consumer.disconnect(), producer.disconnect()]);
    await sleep(1000);
  }
}

main();
