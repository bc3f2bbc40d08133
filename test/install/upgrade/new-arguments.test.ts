/** The previous release ignores an unknown argument, so a command must not send it one. */
// @covers core/control/calls server/operator
// @needs git

import { join } from 'node:path';
import { expect, test } from 'vitest';
import { callTable } from '#core/control/calls/call-table';
import { newArguments } from '#server/operator/release-check';
import { runOk } from '../../support/cloud.ts';
import { previousRelease, releasedProgram } from './released.ts';

/** Only the controller's own processes send these. */
const internal = [] as string[];

type Table = Readonly<Record<string, { readonly schema: { readonly properties: object } }>>;

const argumentsOf = (table: Table): string[] =>
  Object.entries(table).flatMap(([name, { schema }]) =>
    Object.keys(schema.properties).map((key) => `${name} ${key}`),
  );

test('every argument that a call has gained since the previous release is listed', async () => {
  const { folder } = await releasedProgram(previousRelease);
  // An import here would resolve the release's `#` paths in the working tree.
  const script = 'console.log(JSON.stringify((await import(process.argv[1])).callTable))';
  const path = join(folder, 'core/control/calls/call-table.ts');
  const released: Table = JSON.parse(await runOk(process.execPath, ['-e', script, path]));
  const known = new Set([...argumentsOf(released), ...internal]);
  const shared = Object.entries(callTable).filter(([name]) => name in released);
  const gained = argumentsOf(Object.fromEntries(shared)).filter((one) => !known.has(one));
  const listed = Object.entries(newArguments).flatMap(([name, args]) =>
    Object.keys(args).map((key) => `${name} ${key}`),
  );
  expect(listed.toSorted()).toEqual(gained.toSorted());
});
