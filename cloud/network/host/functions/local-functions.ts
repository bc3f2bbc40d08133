/** The functions of a host in this process. The engine is loaded only if there are any. */
import * as fs from 'node:fs';
import { readCall } from '../host-shapes.ts';
import type { HostSwitch } from '../switch.ts';
import type { FunctionEngine } from './engine.ts';
import type { InstanceParts } from './instance.ts';
import { Assignment, type FunctionHost, type InstanceRoster, type Reports } from './messages.ts';

const tmpfsType = 0x01_02_19_94;

/** The files hold secrets, so they stay in memory. In a container /run is on disk. */
function rootOf(host: HostSwitch): string {
  const memory = fs.statfsSync('/run').type === tmpfsType ? '/run' : '/dev/shm';
  return `${memory}/pileus-functions-${host.options.tag}`;
}

export class LocalFunctions implements FunctionHost {
  private readonly parts: Omit<InstanceParts, 'root'>;
  private engine: Promise<FunctionEngine> | undefined;

  constructor(parts: Omit<InstanceParts, 'root'>) {
    this.parts = parts;
  }

  async assign(assignment: unknown): Promise<void> {
    (await this.load()).assign(readCall(Assignment, assignment));
  }

  async poll(roster: InstanceRoster): Promise<Reports> {
    if (roster.length === 0 && !fs.existsSync(rootOf(this.parts.host)))
      return { changed: [], unassigned: [] };
    return await (await this.load()).poll(roster);
  }

  /** The daemons keep running. */
  async close(): Promise<void> {
    await (await this.engine)?.close();
  }

  private load(): Promise<FunctionEngine> {
    this.engine ??= import('./engine.ts').then(
      ({ FunctionEngine }) => new FunctionEngine({ ...this.parts, root: rootOf(this.parts.host) }),
    );
    return this.engine;
  }
}

/** Stops all of them, also those of an earlier process. */
export async function removeFunctions(host: HostSwitch): Promise<void> {
  const root = rootOf(host);
  if (!fs.existsSync(root)) return;
  const { removeUnassignedInstances } = await import('./engine.ts');
  await removeUnassignedInstances(host, root, new Set());
}
