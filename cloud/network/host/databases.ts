/** Creates or converts OVSDB databases: a newer daemon cannot write to an older schema. */
import * as fs from 'node:fs';
import { run } from './commands.ts';

export interface DatabasePlan {
  readonly file: string;
  readonly schema: string;
  /** The socket of a server that has the database open. Only that server may convert it. */
  readonly served?: string | undefined;
}

export async function prepareDatabase({ file, schema, served }: DatabasePlan): Promise<void> {
  if (!fs.existsSync(file)) {
    await run('ovsdb-tool', ['create', file, schema]);
    return;
  }
  const [tool, database] =
    served === undefined ? ['ovsdb-tool', file] : ['ovsdb-client', `unix:${served}`];
  const answer = await run(tool, ['needs-conversion', database, schema]);
  if (answer.trim() === 'yes') await run(tool, ['convert', database, schema]);
}
