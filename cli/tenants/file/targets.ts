/** The fields of a target of events, as `pileus target add` has options for them. */
import { resolve } from 'node:path';
import { readOperatorFile } from '#common/documents/operator-file';
import { badInput } from '#common/input/bad-input';
import { parseTimeout, splitUrl, timeoutMsDefault } from '#proxy/s3/notify/targets/definition';
import { field, listOf, orNone, scalar, type Values } from './forms.ts';
import { flag, oneOf, secretInFile, secretInVariable, text } from './values.ts';

const url = text((typed) => {
  const { password } = splitUrl(typed);
  if (password !== undefined || typed.includes('#'))
    throw badInput('write the password and the options after # as fields, such as passwordEnv');
});

/** A function has no text form, so no plan or error can show the file by accident. */
const contents = scalar(
  { type: 'string' },
  (name, { folder }) => {
    if (name.includes('-----')) throw badInput('expected the path of a file, not its contents');
    const read = readOperatorFile(resolve(folder, name));
    return () => read;
  },
  () => undefined,
);

const projects = listOf(text());

export const targetFields = {
  url: field('Its URL, without a password, such as nats://app@nats:4222/uploads', url),
  projects: field("The projects whose buckets may use it, or '*' for all", {
    ...projects,
    read: (node, reading) => orNone(projects).read(node, reading) ?? [],
  }),
  audit: field('Send it the audit log', flag, { initial: false }),
  format: field('The format of bucket events', oneOf(['amazon', 'minio']), { initial: 'amazon' }),
  timeout: field(
    'How long a confirmation may take, such as 30s',
    scalar({ type: 'string' }, parseTimeout, (ms) => (ms % 1000 ? `${ms}ms` : `${ms / 1000}s`)),
    { initial: timeoutMsDefault },
  ),
  passwordEnv: field('The environment variable that holds its password', secretInVariable),
  passwordFile: field('The file that holds its password', secretInFile),
  tokenEnv: field('The environment variable that holds its token', secretInVariable),
  tokenFile: field('The file that holds its token', secretInFile),
  credentialsFile: field('A .creds file for NATS', contents),
  caFile: field("CA certificates to trust besides the machine's", contents),
  certFile: field('A client certificate', contents),
  keyFile: field('The key of the client certificate', contents),
};

export type Target = Values<typeof targetFields>;

/** The arguments of `target-set`. */
export const changeOf = (name: string, target: Target) => ({
  name,
  url: target.url,
  projects: target.projects,
  audit: target.audit,
  format: target.format,
  timeoutMs: target.timeout,
  password: (target.passwordEnv ?? target.passwordFile)?.reveal(),
  token: (target.tokenEnv ?? target.tokenFile)?.reveal(),
  credentials: target.credentialsFile?.(),
  ca: target.caFile?.(),
  cert: target.certFile?.(),
  privateKey: target.keyFile?.(),
});
