/**
 * The IDs of all projects that have had resources. The storage lists volumes by project, and a
 * restored database lacks the newer projects. Their names let a new database take them over.
 */
import { type Static, Type } from 'typebox';
import type { Rows } from '#quorum';
import { ControlRecords } from '#quorum/control-records';

const schema = Type.Object({
  name: Type.Optional(Type.String()),
  state: Type.Optional(Type.Enum(['disabled', 'deleted'])),
});

interface NamedProject {
  readonly id: string;
  readonly name: string;
  readonly isOpen: boolean;
}

export class StoredProjects {
  private readonly records: ControlRecords<typeof schema>;
  private readonly unwritten = new Set<string>();
  private written: Set<string> | undefined;
  private readonly described = new Map<string, Static<typeof schema> | undefined>();

  constructor(tables: Rows) {
    this.records = new ControlRecords(tables, 'project', schema);
  }

  note(projectId: string): void {
    if (this.written?.has(projectId) !== true) this.unwritten.add(projectId);
  }

  async write(): Promise<void> {
    this.written ??= new Set(await this.read());
    for (const id of this.unwritten) {
      if (!this.written.has(id)) await this.records.put(id, {});
      this.written.add(id);
      this.unwritten.delete(id);
    }
  }

  async list(): Promise<string[]> {
    return [...this.unwritten, ...(await this.read())];
  }

  /** Stores the names of `present`, and records that all other projects are deleted. */
  async describe(present: readonly NamedProject[]): Promise<void> {
    for (const { id } of present) this.note(id);
    await this.write();
    const byId = new Map(present.map((one) => [one.id, one]));
    for (const id of this.written ?? []) {
      const { name, isOpen } = byId.get(id) ?? {};
      const state = name === undefined ? 'deleted' : isOpen ? undefined : 'disabled';
      const stored = this.described.get(id) ?? (await this.records.find(id));
      const record: Static<typeof schema> = {
        ...(name !== undefined && { name }),
        ...(state && { state }),
      };
      if (stored?.name !== name || stored?.state !== state) await this.records.put(id, record);
      this.described.set(id, record);
    }
  }

  /** The projects that were not deleted. `owners` may include projects that were never recorded. */
  async former(owners: readonly string[]): Promise<NamedProject[]> {
    const projects: NamedProject[] = [];
    for (const id of new Set([...(await this.read()), ...owners])) {
      const { name = `recovered-${id}`, state } = (await this.records.find(id)) ?? {};
      if (state !== 'deleted') projects.push({ id, name, isOpen: state === undefined });
    }
    return projects;
  }

  private async read(): Promise<string[]> {
    const ids: string[] = [];
    for await (const id of this.records.ids()) ids.push(id);
    return ids;
  }
}
