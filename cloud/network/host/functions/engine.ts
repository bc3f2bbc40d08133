/** Runs the function instances that the controller assigns to this host, and removes all others. */
import * as fs from 'node:fs';
import { ifThere } from '#common';
import type { HostSwitch } from '../switch.ts';
import { ConfinedDaemon } from './confined-daemon.ts';
import { Instance, type InstanceParts } from './instance.ts';
import { InstanceFolder, isPrivate } from './instance-folder.ts';
import { detachOthers, namespaceOf, removeNamespace } from './links.ts';
import type { Assignment, InstanceRoster, Report, Reports } from './messages.ts';

/** Further reports wait for the next poll. */
const replyCharactersMax = 4 * 1024 * 1024;

export class FunctionEngine {
  private readonly parts: InstanceParts;
  private readonly instances = new Map<string, Instance>();
  private sweeping: Promise<void> | undefined;
  /** Undefined while there may be leftovers. */
  private listed: ReadonlySet<string> | undefined;
  private isClosed = false;

  constructor(parts: InstanceParts) {
    this.parts = parts;
  }

  assign(assignment: Assignment): void {
    if (this.isClosed) return;
    const instance = this.instances.getOrInsertComputed(
      assignment.id,
      () => new Instance(this.parts, assignment),
    );
    instance.assign(assignment);
  }

  async poll(roster: InstanceRoster): Promise<Reports> {
    // The controller may have given up on an earlier poll.
    while (this.sweeping !== undefined) await this.sweeping;
    this.sweeping = this.sweep(new Set(roster.map(({ id }) => id))).finally(() => {
      this.sweeping = undefined;
    });
    await this.sweeping;
    const changed: Report[] = [];
    let characters = 0;
    for (const { id, serial } of roster) {
      const report = this.instances.get(id)?.reportAfter(serial);
      if (report === undefined) continue;
      changed.push(report);
      characters += JSON.stringify(report).length;
      if (characters > replyCharactersMax) break;
    }
    const unassigned = roster.map(({ id }) => id).filter((id) => !this.instances.has(id));
    return { changed, unassigned };
  }

  private async sweep(ids: ReadonlySet<string>): Promise<void> {
    if (this.listed === undefined || [...this.listed].some((id) => !ids.has(id))) {
      this.listed = undefined;
      for (const [id, instance] of this.instances) {
        if (ids.has(id)) continue;
        await instance.close();
        this.instances.delete(id);
      }
      await removeUnassignedInstances(this.parts.host, this.parts.root, ids);
    }
    this.listed = ids;
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await Promise.all([...this.instances.values()].map((instance) => instance.close()));
  }
}

/** The folder goes last, so an interrupted removal is found again. */
export async function removeUnassignedInstances(
  host: HostSwitch,
  root: string,
  retained: ReadonlySet<string>,
): Promise<void> {
  if (host.isSwitching) await detachOthers(host, retained);
  if (ifThere(() => isPrivate(root)) !== true) return;
  for (const id of fs.readdirSync(root)) {
    if (retained.has(id)) continue;
    const [folder, namespace] = [new InstanceFolder(root, id), namespaceOf(host, id)];
    await new ConfinedDaemon(folder, namespace, host.options.clock).stop();
    await removeNamespace(namespace);
    fs.rmSync(folder.path(), { recursive: true });
  }
  if (retained.size === 0) fs.rmdirSync(root);
}
