/** Replication, TLS and PgBouncer. See also core/state/postgres/outages.test.ts. */
// @covers core/state/postgres
// @needs postgresql pgbouncer openssl

import * as fs from 'node:fs';
import { sql } from 'kysely';
import { expect, onTestFinished, test } from 'vitest';
import { messageOf } from '#common';
import { TestDatabase } from '../../core/state/testing/engines.ts';
import { fruits } from '../../core/state/testing/fruits.ts';
import { TestPostgres } from '../../core/state/testing/postgres.ts';
import { freePortBase, runOk } from '../support/cloud.ts';
import { daemonFolder, host, relayTo, startDaemon } from './daemon.ts';

async function setUp() {
  const server = TestPostgres.start();
  const states = new TestDatabase('sqlite');
  onTestFinished(async () => {
    await states.remove();
    server.remove();
  });
  const port = await freePortBase();
  const restart = (options = '') => {
    server.down();
    server.up(`-p ${port} -c listen_addresses=${host} ${options}`);
  };
  const open = (address: string, query = '') =>
    states.open([fruits], {
      settings: {
        url: `postgresql://pileus@${address}/postgres?${query}`,
        transactionTimeoutMs: 5_000,
      },
    });
  restart();
  return { server, port, restart, open };
}

test('follows the address to a standby, and writes once that is promoted', async () => {
  const [primary, standby] = [await setUp(), await setUp()];
  const relay = await relayTo(primary.port);
  const state = await primary.open(relay.address);
  const insert = (id: string) =>
    state
      .transaction((tx) => sql`insert into fruit values (${id}, ${id}, 1)`.execute(tx), {
        lock: 'fruit',
      })
      .then(
        () => 'done',
        (error) => `${error.kind} ${error.code}`,
      );
  expect(await insert('a')).toBe('done');
  const data = `${standby.server.folder}/data`;
  standby.server.down();
  fs.rmSync(data, { recursive: true });
  standby.server.run('pg_basebackup', [
    '-h',
    host,
    '-p',
    `${primary.port}`,
    '-U',
    'pileus',
    '-D',
    data,
    '-RN',
    '-c',
    'fast',
  ]);
  standby.server.up(`-p ${standby.port} -c listen_addresses=${host}`);
  expect(await insert('b')).toBe('done');
  relay.silence();
  relay.target = { host, port: standby.port };
  expect(await insert('c')).toBe('unreachable state-away');
  expect(await insert('c')).toBe('busy state-read-only');
  standby.server.run('pg_ctl', ['-D', data, '-w', 'promote']);
  expect(await insert('c')).toBe('done');
  expect((await sql`select id from fruit`.execute(state.db)).rows).toHaveLength(3);
});

test('explains each TLS error, and connects after its remedy', async () => {
  const { server, port, restart, open } = await setUp();
  const data = `${server.folder}/data`;
  const request = `req -x509 -newkey rsa:2048 -nodes -subj /CN=db -addext subjectAltName=DNS:localhost -keyout server.key -out server.crt`;
  await runOk('openssl', request.split(' '), { cwd: data });
  const { uid, gid } = fs.statSync(data);
  fs.chownSync(`${data}/server.key`, uid, gid);
  fs.writeFileSync(`${data}/pg_hba.conf`, 'hostssl all all all trust\n');
  restart('-c ssl=on');
  const connect = (query: string) =>
    open(`localhost:${port}`, query).then(() => 'connected', messageOf);
  expect(await connect('')).toMatch(/no pg_hba.conf entry.*sslmode/);
  expect(await connect('sslmode=require')).toMatch(/self-signed certificate.*sslrootcert/);
  expect(await connect('sslmode=no-verify')).toBe('connected');
  expect(await connect(`sslmode=verify-full&sslrootcert=${data}/server.crt`)).toBe('connected');
  expect(await connect(`sslrootcert=${data}/absent.crt`)).toContain('absent.crt');
});

test('works through PgBouncer in session mode', async () => {
  const { port, open } = await setUp();
  const file = `${daemonFolder()}/pgbouncer.ini`;
  fs.writeFileSync(
    file,
    `[databases]\npostgres = host=${host} port=${port} user=pileus\n[pgbouncer]\nlisten_addr = ${host}\nlisten_port = ${port + 1}\nunix_socket_dir =\nauth_type = any\n`,
  );
  await startDaemon(port + 1, [
    '/usr/sbin/pgbouncer',
    ...(process.getuid?.() === 0 ? ['-u', 'postgres'] : []),
    file,
  ]);
  const state = await open(`${host}:${port + 1}`);
  const { rows } = await state.transaction(
    (tx) => sql`select current_setting(${'statement_timeout'}) as value`.execute(tx),
    { lock: 'fruit' },
  );
  expect(rows).toEqual([{ value: '5s' }]);
});
