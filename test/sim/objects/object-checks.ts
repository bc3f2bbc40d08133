/** Checks each container's versions, listings, counts and uploads after recovery. */
import { isFailure, type VirtualClock } from '#common';
import { type Container, type ObjectService, type VersionSummary, versioningOf } from '#objects';
import { Verdicts } from '../simulation/verdicts.ts';
import type { Contents } from './contents.ts';
import type { KeyHistory } from './key-history.ts';
import { listAll, versionsIn } from './listings.ts';
import type { ModelContainer } from './model-container.ts';
import type { ObjectApiNode } from './object-api-node.ts';
import { account } from './object-clients.ts';
import { readObject } from './read-object.ts';
import { currentOf, type Entry, type Mode } from './versions-model.ts';

export interface ObjectChecksParts {
  readonly time: VirtualClock;
  readonly front: Pick<ObjectApiNode, 'ask'>;
  readonly contents: Contents;
  readonly report: (violation: string) => void;
}

const modes = { off: 'off', enabled: 'on', suspended: 'suspended' } as const;
const pageMax = 7;
/** Longer than the claim of an unfinished completion lasts. */
const claimMs = 40_000;
/** An interrupted deletion counts as an object until a listing triggers its completion. */
const finishMs = 10_000;

export class ObjectChecks {
  readonly verdicts = new Verdicts();
  private readonly parts: ObjectChecksParts;

  constructor(parts: ObjectChecksParts) {
    this.parts = parts;
  }

  async look(box: ModelContainer, names: readonly KeyHistory[]): Promise<void> {
    await this.by(box.name, (service) => this.checkWith(service, box, names));
  }

  async by(what: string, look: (service: ObjectService) => Promise<void>): Promise<void> {
    try {
      const done = await this.parts.front.ask(look);
      if (done === 'died') throw new Error('nobody kills a front while all is looked at');
    } catch (error) {
      if (!isFailure(error)) throw error;
      this.parts.report(`${what}: ${error.code} although nothing is wrong: ${error.message}`);
    }
  }

  private async checkWith(
    service: ObjectService,
    box: ModelContainer,
    names: readonly KeyHistory[],
  ): Promise<void> {
    const { report, time } = this.parts;
    service.containers.forget();
    const container = await service.containers.open(account, box.name);
    const mode: Mode = modes[versioningOf(container)];
    if (mode !== box.mode) report(`${box.name} keeps versions ${mode}, not ${box.mode}`);
    await this.endUploads(service, container);
    const versions = await versionsIn(service, container, { limit: pageMax });
    for (const name of names) {
      const entries = await this.entriesOf(service, container, name, versions);
      const violation = name.settle(time.monotonicMs(), entries, this.verdicts);
      if (violation !== undefined) report(`impossible: ${violation}`);
      versions.delete(name.name);
    }
    if (versions.size > 0) report(`${box.name} lists ${[...versions.keys()]}, which nobody wrote`);
    await this.checkCurrent(service, container, names);
  }

  private async entriesOf(
    service: ObjectService,
    container: Container,
    name: KeyHistory,
    versions: ReadonlyMap<string, readonly VersionSummary[]>,
  ): Promise<readonly Entry[]> {
    const entries: Entry[] = [];
    for (const { versionId, isDeleteMarker } of versions.get(name.name) ?? []) {
      const isNull = versionId === 'null';
      if (isDeleteMarker) {
        entries.push({ kind: isNull ? 'z' : 'm', write: name.writes.get(versionId) });
        continue;
      }
      const ref = { container, name: name.name };
      const result = await readObject(service, this.parts.contents, ref, { versionId });
      if ('wrong' in result || result.write === undefined) {
        const why = 'wrong' in result ? result.wrong : 'it is listed and not there';
        this.parts.report(`${name.box.name}/${name.name}, version ${versionId}: ${why}`);
        continue;
      }
      name.noteId(versionId, result.write);
      entries.push({ kind: isNull ? 'n' : 'o', write: result.write });
    }
    return entries;
  }

  private async checkCurrent(
    service: ObjectService,
    container: Container,
    names: readonly KeyHistory[],
  ): Promise<void> {
    const { report, contents } = this.parts;
    const present = new Set<string>();
    for (const { name, settled } of names) {
      const expected = currentOf(settled);
      if (expected !== undefined) present.add(name);
      const result = await readObject(service, contents, { container, name });
      const write = 'wrong' in result ? result.wrong : result.write;
      if (write !== expected)
        report(`${container.name}/${name} reads as ${write}, not ${expected}`);
    }
    const listed = await listAll(service, container, pageMax);
    if ([...listed].join() !== [...present].sort().join())
      report(`${container.name} lists ${[...listed]}, and has ${[...present]}`);
    await this.parts.time.sleep(finishMs);
    const { objects, bytes } = await service.containers.usage(container);
    const has = names.reduce(
      (sum, { settled }) => sum + contents.bytesOf(currentOf(settled) ?? -1).length,
      0,
    );
    if (objects !== present.size || bytes !== has)
      report(
        `${container.name} counts ${objects} objects of ${bytes} bytes, and has ${present.size} of ${has}`,
      );
  }

  /** Every upload must be abortable, whatever its state. */
  private async endUploads(service: ObjectService, container: Container): Promise<void> {
    const { entries } = await service.uploads.list(container, { limit: 1000 });
    if (entries.length > 0) await this.parts.time.sleep(claimMs);
    for (const { name, uploadId } of entries.flatMap((one) =>
      one.prefix === undefined ? [one] : [],
    ))
      try {
        await service.uploads.abort({ container, name, uploadId });
      } catch (error) {
        if (!isFailure(error, 'missing')) throw error;
      }
    const left = (await service.uploads.list(container, { limit: 1 })).entries.length;
    if (left > 0) this.parts.report(`${container.name}: an upload cannot be ended`);
  }
}
