/** OVN's central daemons: a server for each of the two databases, and northd. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import type { Clock, Random } from '#common';
import { commandLineOf } from '#common/system/processes';
import { OvsDaemon } from './daemon.ts';
import { prepareDatabase } from './databases.ts';
import { SouthAccess } from './south-access.ts';

export class OvnCentral {
  readonly daemons: readonly OvsDaemon[];
  readonly access: SouthAccess;
  readonly folder: string;

  constructor(folder: string, clock: Clock, random: Random) {
    this.folder = folder;
    this.access = new SouthAccess({ folder, socket: this.southSocket, clock, random });
    const control = (name: string) => `--unixctl=${join(folder, `${name}.ctl`)}`;
    const daemon = (name: string, program: string, args: readonly string[]) =>
      new OvsDaemon({ name, program, folder, args }, clock);
    this.daemons = [
      daemon('central', 'ovsdb-server', [
        `--remote=punix:${this.socket}`,
        control('central'),
        join(folder, 'nb.db'),
      ]),
      daemon('south', 'ovsdb-server', [
        `--remote=punix:${this.southSocket}`,
        ...this.access.args,
        control('south'),
        join(folder, 'sb.db'),
      ]),
      daemon('northd', 'ovn-northd', [
        `--ovnnb-db=unix:${this.socket}`,
        `--ovnsb-db=unix:${this.southSocket}`,
        control('northd'),
      ]),
    ];
  }

  get socket(): string {
    return join(this.folder, 'ovn.sock');
  }

  get southSocket(): string {
    return join(this.folder, 'south.sock');
  }

  /** Returns the daemons that were not running. */
  async ensure(): Promise<string[]> {
    fs.mkdirSync(this.folder, { recursive: true, mode: 0o700 });
    await this.access.prepare();
    await this.endJoint();
    const [north, south, northd] = this.daemons;
    const isNorthdNew = northd?.pid === undefined;
    for (const [server, file, socket, schema] of [
      [north, 'nb.db', this.socket, 'ovn-nb.ovsschema'],
      [south, 'sb.db', this.southSocket, 'ovn-sb.ovsschema'],
    ] as const)
      if (server?.pid === undefined || isNorthdNew)
        await prepareDatabase({
          file: join(this.folder, file),
          schema: `/usr/share/ovn/${schema}`,
          served: server?.pid === undefined ? undefined : socket,
        });
    return await ensureAll(this.daemons);
  }

  /** Earlier releases had one server for both databases, which may still run for guests. */
  private async endJoint(): Promise<void> {
    const [north] = this.daemons;
    if (north?.pid === undefined) return;
    if (commandLineOf(north.pid).includes(join(this.folder, 'sb.db'))) await this.stop();
  }

  async stop(): Promise<void> {
    for (const daemon of [...this.daemons].reverse()) await daemon.stop();
  }
}

export async function ensureAll(daemons: readonly OvsDaemon[]): Promise<string[]> {
  const started: string[] = [];
  for (const daemon of daemons)
    if ((await daemon.ensure()) === 'started') started.push(daemon.plan.name);
  return started;
}
