/** Real brokers on loopback, each with a login, a plain port, and a port with mutual TLS. */

import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { jetstreamManager } from '@nats-io/jetstream';
import { connect as connectNats } from '@nats-io/transport-node';
import { Consumer, stringDeserializers } from '@platformatic/kafka';
import { connect as connectAmqp } from 'amqplib';
import { connect as connectMqtt } from 'mqtt';
import { installOnce } from '#common/testing/program-cache';
import { until } from '#common/testing/until';
import { freePortBase, runOk } from '../../support/cloud.ts';
import { daemonFolder, host, startDaemon } from '../daemon.ts';

export const [user, password] = ['app', 'secret/of the broker'];
export const login = `${user}:${encodeURIComponent(password)}`;

export interface Broker {
  /** The section of the recipe, and the name that it gives the target. */
  readonly section: string;
  readonly name: string;
  /** Its files are `ca.pem`, `client.pem` and `client.key`. */
  readonly folder: string;
  readonly port: number;
  /** With the login. `secureUrl` also needs the certificates. */
  readonly url: string;
  readonly secureUrl: string;
  /** Destinations that the broker does not confirm, with the reason that must be reported. */
  readonly refusals: readonly (readonly [url: string, reason: RegExp])[];
  /** Further ways to send that must work. */
  readonly others: readonly string[];
  start(): ReturnType<typeof startDaemon>;
  /** All messages that it has stored so far. */
  messages(): Promise<readonly string[]>;
}

const certificates = `
  new() { name=$1; shift; openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 \
    -keyout $name.key -out $name.pem "$@"; }
  new ca -subj /CN=ca
  leaf='-CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE'
  new server -subj /CN=broker $leaf -addext subjectAltName=IP:${host}
  new client -subj /CN=${user} $leaf
  cat server.key server.pem > both.pem`;

async function prepare(scheme: string, destination: string) {
  const [folder, port] = [daemonFolder(), await freePortBase()];
  await runOk('sh', ['-ec', certificates], { cwd: folder });
  const write = (name: string, text: string) => fs.writeFileSync(join(folder, name), text);
  const at = (path: string) => `${scheme}://${login}@${host}:${port}/${path}`;
  const secureUrl = `${scheme}s://${login}@${host}:${port + 1}/${destination}`;
  return { folder, port, write, at, url: at(destination), secureUrl };
}

export async function nats(): Promise<Broker> {
  const { write, at, ...parts } = await prepare('nats', 'uploads');
  const { folder, port } = parts;
  // One port serves both, since a server has no second one for clients.
  write(
    'nats.conf',
    `listen: ${host}:${port}
    jetstream { store_dir: "${folder}/store" }
    allow_non_tls: true
    tls { cert_file: server.pem, key_file: server.key, ca_file: ca.pem, verify: true }
    authorization { users: [
      { user: ${user}, password: "${password}", permissions: { publish: { deny: forbidden } } }
    ] }`,
  );
  const messages = async () => {
    const client = await connectNats({
      servers: `${host}:${port}`,
      user,
      pass: password,
      tls: null,
    });
    try {
      const { streams } = await jetstreamManager(client);
      const { state } = await streams.add({ name: 'uploads', subjects: ['uploads'] });
      const all = [];
      for (let seq = 1; seq <= state.last_seq; seq++)
        all.push((await streams.getMessage('uploads', { seq }))?.string() ?? '');
      return all;
    } finally {
      await client.close();
    }
  };
  return {
    ...{ ...parts, section: 'NATS', name: 'nats', messages },
    secureUrl: parts.url.replace('nats:', 'natss:'),
    refusals: [
      [at('streamless'), /No JetStream stream takes the subject streamless/],
      [at('forbidden?jetstream=off'), /Permissions Violation/i],
    ],
    others: [
      at('streamless?jetstream=off'),
      `nats://${login}@${host}:${port + 9}/uploads?server=${host}:${port}`,
    ],
    start: async () => {
      const daemon = await startDaemon(port, ['/usr/sbin/nats-server', '-c', 'nats.conf'], {
        cwd: folder,
      });
      await until(messages);
      return daemon;
    },
  };
}

export async function mqtt(): Promise<Broker> {
  const { write, at, ...parts } = await prepare('mqtt', 'uploads');
  const { folder, port } = parts;
  write('acl', `user ${user}\ntopic readwrite uploads\n`);
  await runOk('mosquitto_passwd', ['-c', '-b', 'passwords', user, password], { cwd: folder });
  write(
    'mosquitto.conf',
    `user root\npassword_file passwords\nacl_file acl\nmax_queued_messages 0
persistence true\nautosave_on_changes true\nautosave_interval 1
listener ${port} ${host}\nlistener ${port + 1} ${host}
cafile ca.pem\ncertfile server.pem\nkeyfile server.key\nrequire_certificate true\n`,
  );
  const heard: string[] = [];
  const messages = async () => {
    const session = { clientId: 'reader', clean: false, reconnectPeriod: 0 };
    const client = connectMqtt({ host, port, username: user, password, ...session });
    client.on('message', (_topic, payload) => heard.push(String(payload)));
    await client.subscribeAsync('uploads', { qos: 1 });
    // The broker sends a window of messages at a time.
    for (let count = -1; count < heard.length; await client.unsubscribeAsync('other'))
      count = heard.length;
    await client.endAsync();
    return heard;
  };
  return {
    ...{ ...parts, section: 'MQTT', name: 'mqtt', messages },
    refusals: [[at('forbidden'), /Not authorized/]],
    others: [at('uploads?version=3.1.1')],
    start: async () => {
      const daemon = await startDaemon(port, ['/usr/sbin/mosquitto', '-c', 'mosquitto.conf'], {
        cwd: folder,
      });
      await messages();
      // Mosquitto saves a message only after it has confirmed it.
      return { ...daemon, stop: () => daemon.stop('SIGTERM') };
    },
  };
}

export async function amqp(): Promise<Broker> {
  const { write, at, ...parts } = await prepare('amqp', '?queue=uploads');
  const { folder, port } = parts;
  write('plugins', '[rabbitmq_auth_mechanism_ssl].');
  write(
    'rabbitmq.conf',
    `listeners.tcp.1 = ${host}:${port}\nlisteners.ssl.1 = ${host}:${port + 1}
ssl_options.cacertfile = ${folder}/ca.pem\nssl_options.certfile = ${folder}/server.pem
ssl_options.keyfile = ${folder}/server.key\nssl_options.verify = verify_peer
ssl_options.fail_if_no_peer_cert = true\nssl_cert_login_from = common_name
auth_mechanisms.1 = PLAIN\nauth_mechanisms.2 = EXTERNAL\ndistribution.listener.interface = ${host}
default_user = ${user}\ndefault_pass = ${password}\n`,
  );
  const env = {
    ...{ PATH: process.env.PATH, HOME: folder, LANG: 'C.UTF-8', ERL_EPMD_PORT: `${port + 2}` },
    RABBITMQ_NODENAME: 'test@localhost',
    RABBITMQ_DIST_PORT: `${port + 3}`,
    RABBITMQ_CONFIG_FILE: join(folder, 'rabbitmq.conf'),
    RABBITMQ_ENABLED_PLUGINS_FILE: join(folder, 'plugins'),
    RABBITMQ_MNESIA_BASE: join(folder, 'store'),
    RABBITMQ_LOG_BASE: folder,
    // The script then replaces itself by the server, which signals reach.
    RABBITMQ_ALLOW_INPUT: 'true',
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: '-noinput +S 1 +sbwt none +sbwtdcpu none +sbwtdio none',
  };
  // Erlang would start its own, which outlives the test.
  await startDaemon(port + 2, ['epmd', '-port', `${port + 2}`, '-address', host]);
  const heard: string[] = [];
  return {
    ...{ ...parts, section: 'AMQP', name: 'rabbit' },
    refusals: [[at('?exchange=unbound&type=fanout'), /No queue takes the message/]],
    others: [],
    start: () => startDaemon(port, ['/usr/lib/rabbitmq/bin/rabbitmq-server'], { cwd: folder, env }),
    messages: async () => {
      const client = await connectAmqp(at(''));
      const channel = await client.createChannel();
      await channel.assertQueue('uploads');
      const next = () => channel.get('uploads', { noAck: true });
      for (let one = await next(); one; one = await next()) heard.push(String(one.content));
      await client.close();
      return heard;
    },
  };
}

const kafkaVersion = '4.4.0';
const pom = `<project><modelVersion>4.0.0</modelVersion><groupId>test</groupId>
  <artifactId>kafka</artifactId><version>1</version><dependencies><dependency>
  <groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId>
  <version>${kafkaVersion}</version></dependency></dependencies></project>`;

/** Needs Java 17 or later and Maven. */
export async function kafka(): Promise<Broker> {
  const libraries = await installOnce(
    `kafka-${kafkaVersion}`,
    `cd "$1" && echo '${pom}' > pom.xml && mvn -q -B dependency:copy-dependencies -DoutputDirectory=.`,
  );
  const { write, at, ...parts } = await prepare('kafka', 'uploads');
  const { folder, port } = parts;
  const module = 'org.apache.kafka.common.security';
  const listeners = `SASL_PLAINTEXT://${host}:${port},SASL_SSL://${host}:${port + 1},PLAINTEXT://${host}:${port + 2}`;
  const logins = ['sasl_plaintext', 'sasl_ssl'].flatMap((name) => [
    `listener.name.${name}.plain.sasl.jaas.config=${module}.plain.PlainLoginModule required user_${user}="${password}";`,
    `listener.name.${name}.scram-sha-512.sasl.jaas.config=${module}.scram.ScramLoginModule required;`,
  ]);
  write(
    'kafka.properties',
    `process.roles=broker,controller\nnode.id=1\nlog.dirs=store\nnum.partitions=3
controller.quorum.voters=1@${host}:${port + 3}\ncontroller.listener.names=CONTROLLER
listeners=${listeners},CONTROLLER://${host}:${port + 3}\nadvertised.listeners=${listeners}
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,SASL_PLAINTEXT:SASL_PLAINTEXT
offsets.topic.replication.factor=1\noffsets.topic.num.partitions=1\nlog.cleaner.enable=false
group.initial.rebalance.delay.ms=0\nsasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512\n${logins.join('\n')}
ssl.keystore.type=PEM\nssl.keystore.location=both.pem\nssl.truststore.type=PEM
ssl.truststore.location=ca.pem\nlistener.name.sasl_ssl.ssl.client.auth=required\n`,
  );
  const java = ['-Xmx400m', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', `${libraries}/*`];
  const format = 'kafka.tools.StorageTool format -c kafka.properties -t cGlsZXVzLXRlc3Qta2Fmaw -S';
  const scram = `SCRAM-SHA-512=[name=${user},password="${password}"]`;
  await runOk('java', [...java, ...format.split(' '), scram], { cwd: folder });
  let readers = 0;
  const messages = async () => {
    const consumer = new Consumer({
      ...{ clientId: 'reader', groupId: `reader-${readers++}`, autocreateTopics: true },
      ...{ bootstrapBrokers: [`${host}:${port + 2}`], deserializers: stringDeserializers },
    });
    try {
      const ends = (await consumer.listOffsets({ topics: ['uploads'] })).get('uploads') ?? [];
      const count = Number(ends.reduce((sum, one) => sum + one, 0n));
      const all: string[] = [];
      if (count === 0) return all;
      const how = { mode: 'earliest', autocommit: false, maxWaitTime: 100 } as const;
      const stream = await consumer.consume({ topics: ['uploads'], ...how });
      stream.on('data', ({ value }) => all.push(value) === count && stream.emit('complete'));
      await once(stream, 'complete');
      return all;
    } finally {
      await consumer.close(true);
    }
  };
  return {
    ...{ ...parts, section: 'Kafka', name: 'kafka', messages },
    secureUrl: `${parts.secureUrl}?sasl=scram-sha-512`,
    refusals: [[at('__consumer_offsets'), /topic/i]],
    others: [`kafka://${host}:${port + 9}/uploads?server=${host}:${port + 2}`],
    start: async () => {
      const command = ['java', ...java, 'kafka.Kafka', 'kafka.properties'];
      const daemon = await startDaemon(port, command, { cwd: folder });
      await until(messages);
      return daemon;
    },
  };
}
