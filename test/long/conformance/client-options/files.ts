/** Input files for the commands. */

import { spawnSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';

const stack = `heat_template_version: 2021-04-16
parameters:
  word: {type: string, default: w}
  long: {type: string, default: l}
resources:
  one: {type: OS::Heat::TestResource, properties: {value: {get_param: word}}}
  handle: {type: OS::Heat::WaitConditionHandle}
outputs:
  word: {value: {get_param: word}}
`;

const texts: Readonly<Record<string, string>> = {
  text: 'hello\n',
  script: '#!/bin/sh\necho hi\n',
  'filters.json': '{"interface": "public"}',
  'rules.json': '[{"method": "GET", "path": "/v2.1/servers", "service": "compute"}]',
  'mapping.json': '[{"local": [{"user": {"name": "{0}"}}], "remote": [{"type": "REMOTE_USER"}]}]',
  'definition.json':
    '{"inputs": [{"name": "a"}], "outputs": [{"name": "b"}], "options": {"x": "y"}}',
  'env.yaml': 'parameters: {long: m}\n',
  'stack.yaml': stack,
};

/** The input at the client's prompts; see openstack-session.py. */
const typed = 'typed-password';

export function writeFiles(folder: string): void {
  for (const [name, text] of Object.entries(texts)) fs.writeFileSync(join(folder, name), text);
  fs.writeFileSync(join(folder, 'blank.raw'), Buffer.alloc(1024 * 1024));
  const { privateKey } = generateKeyPairSync('rsa', {
    modulusLength: 2048,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: typed },
  });
  fs.writeFileSync(join(folder, 'rsa.pem'), privateKey);
  const keygen = spawnSync('ssh-keygen', [
    ...['-q', '-t', 'ed25519', '-N', '', '-C', 'me@here', '-f', join(folder, 'key')],
  ]);
  if (keygen.status !== 0) throw new Error(`ssh-keygen: ${keygen.stderr}`);
}
