/** `pileus target …`: the receivers of bucket notifications and of the audit log. */
import { type Command, Option } from 'commander';
import { readOperatorFile } from '#common/documents/operator-file';
import { Failure, isFailure } from '#common/failure';
import { newPassword } from '#common/input/secrets';
import type { TargetView } from '#proxy';
import { parseTimeout } from '#proxy/s3/notify/targets/definition';
import { call } from '#server/operator/client';
import {
  argumentOf,
  cloudCommand,
  folderOf,
  groupCommand,
  type OutputOptions,
  print,
  repeated,
} from './options.ts';
import { printable, printableLine } from './printable.ts';
import { renderTable } from './table.ts';

interface ChangeOptions extends OutputOptions {
  readonly project?: readonly string[] | false;
  readonly audit?: boolean;
  readonly format?: string;
  readonly timeout?: number;
  readonly passwordFile?: string;
  readonly tokenFile?: string;
  readonly credentialsFile?: string;
  readonly caFile?: string;
  readonly certFile?: string;
  readonly keyFile?: string;
  readonly check: boolean;
}

const examples = `
URLs, with an s after the scheme for TLS and USER:PASSWORD@ before the host for a login:
  http://HOST/PATH
  kafka://HOST:9092/TOPIC
  nats://HOST:4222/SUBJECT
  amqp://HOST:5672/VHOST?queue=QUEUE
  mqtt://HOST:1883/TOPIC
  redis://HOST:6379/STREAM

docs/operator/bucket-notifications.md lists their options.`;

export const targetCommand = (): Command =>
  groupCommand('target', 'send bucket events and the audit log to webhooks and brokers', [
    addCommand(),
    listCommand(),
    setCommand(),
    testCommand(),
    removeCommand(),
  ]).addHelpText('after', examples);

function withChanges(command: Command, byDefault = ''): Command {
  return command
    .option(
      '--project <name>',
      `a project whose buckets may use it, or '*' for all; repeatable${byDefault}`,
      (name, before?: readonly string[] | false) => repeated(name, before || []),
    )
    .option('--audit', 'send it the audit log from now on')
    .addOption(new Option('--format <name>', 'of bucket events').choices(['amazon', 'minio']))
    .option('--timeout <duration>', 'how long a confirmation may take', argumentOf(parseTimeout))
    .option('--password-file <path>', "the password of the URL's user")
    .option('--token-file <path>', 'a token for a webhook or NATS')
    .option('--credentials-file <path>', 'a .creds file for NATS')
    .option('--ca-file <path>', "CA certificates to trust besides the machine's")
    .option('--cert-file <path>', 'a client certificate')
    .option('--key-file <path>', 'the key of the client certificate')
    .option('--no-check', 'store it even if the receiver cannot be reached')
    .addHelpText('after', examples);
}

function addCommand(): Command {
  const command = cloudCommand('add', 'add a target, if its receiver can be reached')
    .argument('<name>')
    .argument('<url>');
  return withChanges(command, ' (default: admin, or none with --audit)').action(
    async (name: string, url: string, options: ChangeOptions) => {
      const target = await change({ name, url, expects: 'new' }, options);
      const use =
        target.projects.length === 0 ? '' : ` A bucket's rule names it as arn:aws:sqs:::${name}`;
      const audit = target.audit ? ' It gets the audit log from now on.' : '';
      print(options.json === true ? target : `Added the target ${name}.${audit}${use}`);
    },
  );
}

function setCommand(): Command {
  const command = cloudCommand('set', 'change a target; an empty path removes what a file gave')
    .argument('<name>')
    .argument('[url]');
  return withChanges(command)
    .option('--no-project', "let no project's buckets use it")
    .option('--no-audit', 'stop sending it the audit log')
    .action(async (name: string, url: string | undefined, options: ChangeOptions) => {
      const target = await change({ name, url, expects: 'present' }, options);
      print(options.json === true ? target : renderTargets([target]));
    });
}

function change(named: object, options: ChangeOptions): Promise<TargetView> {
  const read = (path: string | undefined) => path && readOperatorFile(path);
  const readLine = (path: string | undefined) => path && newPassword(readOperatorFile(path));
  return call(folderOf(options), 'target-set', {
    ...named,
    projects: options.project === false ? [] : options.project,
    audit: options.audit,
    format: options.format,
    timeoutMs: options.timeout,
    password: readLine(options.passwordFile),
    token: readLine(options.tokenFile),
    credentials: read(options.credentialsFile),
    ca: read(options.caFile),
    cert: read(options.certFile),
    privateKey: read(options.keyFile),
    checks: options.check,
  }).catch((cause: unknown) => {
    if (!isFailure(cause) || cause.code !== 'target-failed') throw cause;
    const message = `${cause.sentence}. Nothing was changed; to store the target regardless, add --no-check`;
    throw new Failure(cause.kind, cause.code, message);
  });
}

const listCommand = (): Command =>
  cloudCommand('list', 'list the targets, without their secrets').action(
    async (options: OutputOptions) => {
      const targets = await call(folderOf(options), 'target-list');
      print(options.json === true ? targets : renderTargets(targets));
    },
  );

const testCommand = (): Command =>
  cloudCommand('test', 'send a test message, and wait for its confirmation')
    .argument('<name>')
    .action(async (name: string, options: OutputOptions) => {
      await call(folderOf(options), 'target-test', { name });
      const text = `The target ${printableLine(name)} has confirmed a test message.`;
      print(options.json === true ? { name, confirmed: true } : text);
    });

const removeCommand = (): Command =>
  cloudCommand('remove', 'remove a target; its waiting events are discarded after a day')
    .argument('<name>')
    .action(async (name: string, options: OutputOptions) => {
      await call(folderOf(options), 'target-remove', { name });
      const text = `Removed the target ${printableLine(name)}. Remove the buckets' rules that name it, since their new events are lost.`;
      print(options.json === true ? { name, removed: true } : text);
    });

function renderTargets(all: readonly TargetView[]): string {
  if (all.length === 0) return 'No targets. Add one with `pileus target add NAME URL`.';
  const targets = printable(all);
  const table = renderTable(
    ['name', 'url', 'projects', 'audit log', 'format', 'timeout', 'credentials'],
    targets.map((one) => [
      one.name,
      one.url,
      one.projects.join(' ') || '-',
      one.audit ? 'yes' : 'no',
      one.format,
      `${one.timeout_ms / 1000}s`,
      one.secrets.join(' ') || '-',
    ]),
  );
  const ofSetting = targets.filter((one) => one.follows_setting).map(({ name }) => name);
  if (ofSetting.length === 0) return table;
  return `${table}\n\nThese follow the setting s3.notificationTargets: ${ofSetting.join(', ')}. To keep one without the setting, run \`pileus target set NAME\`.`;
}
