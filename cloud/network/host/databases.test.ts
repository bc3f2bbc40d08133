/** Schema conversion of OVSDB databases, with and without a running server. */
// @needs networks
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { systemClock } from '#common';
import { run } from './commands.ts';
import { OvsDaemon } from './daemon.ts';
import { prepareDatabase } from './databases.ts';

const folder = fs.mkdtempSync(join(tmpdir(), 'pnd-'));
const schema = '/usr/share/ovn/ovn-sb.ovsschema';
const file = join(folder, 'sb.db');
const socket = join(folder, 'sb.sock');
const server = new OvsDaemon(
  {
    name: 'sb',
    program: 'ovsdb-server',
    folder,
    args: [`--remote=punix:${socket}`, `--unixctl=${folder}/sb.ctl`, file],
  },
  systemClock,
);

afterAll(async () => {
  await server.stop();
  fs.rmSync(folder, { recursive: true });
});

/** Creates a database with one row, whose schema lacks a column. */
async function makeOlder(): Promise<void> {
  const older = JSON.parse(fs.readFileSync(schema, 'utf8')) as {
    version: string;
    tables: { Chassis: { columns: Record<string, unknown> } };
  };
  older.version = '20.0.0';
  delete older.tables.Chassis.columns.other_config;
  const path = join(folder, 'older.ovsschema');
  fs.writeFileSync(path, JSON.stringify(older));
  fs.rmSync(file, { force: true });
  await run('ovsdb-tool', ['create', file, path]);
  const row = { op: 'insert', table: 'SB_Global', row: { nb_cfg: 7 } };
  await run('ovsdb-tool', ['transact', file, JSON.stringify(['OVN_Southbound', row])]);
}

const select = JSON.stringify([
  'OVN_Southbound',
  { op: 'select', table: 'SB_Global', where: [], columns: ['nb_cfg'] },
]);

test.each([undefined, socket])(
  'a database with an older schema is converted and keeps its rows (served: %s)',
  async (served) => {
    await makeOlder();
    if (served !== undefined) await server.ensure();
    await prepareDatabase({ file, schema, served });
    const [tool, database] =
      served === undefined ? ['ovsdb-tool', file] : ['ovsdb-client', `unix:${served}`];
    expect((await run(tool, ['needs-conversion', database, schema])).trim()).toBe('no');
    const held = served === undefined ? ['query', file, select] : ['transact', database, select];
    expect(JSON.parse(await run(tool, held))).toEqual([{ rows: [{ nb_cfg: 7 }] }]);
  },
);
