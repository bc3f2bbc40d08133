/** Logins against OpenLDAP servers that freeze, refuse or go silent. */
// @covers core/identity/directory
// @needs slapd ldap-utils

import * as fs from 'node:fs';
import { createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { systemNet } from '#common';
import { findTestProgram } from '../../common/testing/programs.ts';
import { Connection } from '../../core/identity/directory/connection.ts';
import { Options } from '../../core/identity/directory/options.ts';
import { freePortBase } from '../support/cloud.ts';
import { daemonFolder, host, relayTo, startDaemon } from './daemon.ts';

const user = 'cn=root';

async function startSlapd(program = findTestProgram('slapd') ?? '/usr/sbin/slapd', more = '') {
  const [folder, port] = [daemonFolder(), await freePortBase()];
  fs.writeFileSync(
    `${folder}/conf`,
    `include /etc/ldap/schema/core.schema\n${more || `database ldif\nsuffix ${user}\ndirectory ${folder}\nrootdn ${user}\nrootpw secret`}\n`,
  );
  const url = `ldap://${host}:${port}`;
  return {
    url,
    port,
    daemon: await startDaemon(port, [program, '-f', `${folder}/conf`, '-h', url, '-d', '0']),
  };
}

const logIn = (url: string, more = {}) =>
  new Connection(new Options({ ldap: { url, ...more } }, {})).proves(user, 'secret');

test('a frozen server is skipped, and tried last afterwards', async () => {
  const [first, second] = [await startSlapd(), await startSlapd()];
  const relay = await relayTo(first.port);
  const urls = `ldap://${relay.address},${second.url}`;
  first.daemon.freeze();
  expect([await logIn(urls), await logIn(urls), relay.connections]).toEqual([true, true, 1]);
  first.daemon.thaw();
  second.daemon.freeze();
  expect(await logIn(urls)).toBe(true);
});

test('"unavailable" leads to the next server, and never counts as a wrong password', async () => {
  // A proxy whose backend is down answers with result code 52.
  const backend = `ldapi://${encodeURIComponent(`${daemonFolder()}/down`)}`;
  const proxy = await startSlapd(
    '/usr/sbin/slapd',
    `modulepath /usr/lib/ldap\nmoduleload back_ldap\ndatabase ldap\nsuffix ${user}\nuri ${backend}`,
  );
  expect(await logIn(`${proxy.url},${(await startSlapd()).url}`)).toBe(true);
  await expect(logIn(proxy.url)).rejects.toMatchObject({
    kind: 'unreachable',
    cause: { code: 52 },
  });
});

test('a server that accepts StartTLS and then goes silent times out', async () => {
  const server = createServer((socket) =>
    socket.once('data', (request: Buffer) => {
      const success = Buffer.from('300c02010078070a010004000400', 'hex');
      // The message ID.
      request.copy(success, 4, 4, 5);
      socket.write(success);
    }),
  );
  const port = await freePortBase();
  await systemNet.listen(server, { host, port });
  onTestFinished(() => void server.close());
  await expect(logIn(`ldap://${host}:${port}`, { use_tls: true })).rejects.toThrow(
    'StartTLS timed out',
  );
});
