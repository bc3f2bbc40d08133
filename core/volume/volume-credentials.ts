/** Lists and hands over the exports, attachments and transfer offers of volumes. */
import { Failure } from '#common';
import { parseRecord } from '#common/credential-record';
import type { CredentialRecord, ListedCredential, Parent } from '#common/credentials';
import { findOnlyMatch } from '#common/input/only-match';
import { unlessMissing } from '#core/operations';
import { findRows, updateRows } from '#core/state';
import type { VolumeCore } from './core.ts';
import { findStored, projectRecord, replaceRecord } from './exports/export-records.ts';
import { engineIdOf } from './exports/export-rows.ts';
import { operatorUser } from './operator/parts.ts';
import { findRow } from './rows.ts';

/** The credentials that match any of these fields. */
export interface VolumeCredentialFilter {
  readonly projectIds?: readonly string[];
  readonly volumeId?: string;
  readonly userId?: string;
}

export class VolumeCredentials {
  private readonly core: VolumeCore;

  constructor(core: VolumeCore) {
    this.core = core;
  }

  /** Without a project, searches all projects. */
  async findVolume(idOrName: string, projectId: string | undefined) {
    const own = projectId === undefined ? {} : { project_id: projectId };
    const rows = [
      ...(await findRows(this.core.db, 'volume', { ...own, id: idOrName })),
      ...(await findRows(this.core.db, 'volume', { ...own, name: idOrName })),
    ];
    const found = findOnlyMatch(
      rows.map(({ id, name, project_id }) => ({ id, name: name ?? '', projectId: project_id })),
      { kind: 'volume', idOrName, describe: (one) => `in project ${one.projectId}` },
    );
    if (found !== undefined) return found;
    const message = `There is no volume ${idOrName}: see \`pileus volume list\``;
    throw new Failure('missing', 'volume-missing', message);
  }

  async list(filter: VolumeCredentialFilter): Promise<ListedCredential[]> {
    const { core } = this;
    const listed: ListedCredential[] = [];
    const add = async (fields: Omit<ListedCredential, 'projectId' | 'state'>, volumeId: string) => {
      const volume = await findRow(core.db, 'volume', volumeId);
      if (volume === undefined) return;
      const { id, name, project_id: projectId } = volume;
      const state = await core.users.stateOf(fields.record, projectId);
      listed.push({ ...fields, projectId, volume: { id, name }, state });
    };
    for (const row of await this.select('volume_attachment', filter)) {
      const [attachment] = await findRows(core.db, 'volume_attachment', row);
      if (attachment?.connected !== 1) continue;
      const { record: stored, lastUsedAtMs } = await findStored(core, attachment);
      if (!stored && attachment.server_id !== null) continue;
      const record = { createdAtMs: Math.floor(attachment.created_at_us / 1000), ...stored };
      // Release 0.7 showed every secret to all members, and its records have no time.
      const isKnownToProject = stored?.parent === undefined || stored.createdAtMs === undefined;
      const name = attachment.export_name ?? attachment.host ?? undefined;
      await add(
        { kind: 'export', id: row.id, name, record, isKnownToProject, lastUsedAtMs },
        row.volume_id,
      );
    }
    for (const row of await this.select('volume_transfer', filter)) {
      const [offer] = await findRows(core.db, 'volume_transfer', row);
      const record = parseRecord(offer?.record_json);
      const fields = { id: row.id, name: offer?.name ?? undefined, record };
      await add(
        { kind: 'transfer-offer', ...fields, isKnownToProject: !record.parent },
        row.volume_id,
      );
    }
    return listed;
  }

  /** Without `parent`, the project becomes the holder. The secret stays the same. */
  async handOver({ kind, id, record, isKnownToProject }: ListedCredential, parent?: Parent) {
    const { db } = this.core;
    const { createdAtMs = 0 } = record;
    const next = { ...(parent && { parent }), ...(!isKnownToProject && { createdAtMs }) };
    if (kind === 'transfer-offer')
      await updateRows(db, 'volume_transfer', { id }, { record_json: JSON.stringify(next) });
    else
      for (const row of await findRows(db, 'volume_attachment', { id }))
        await replaceRecord(this.core, row, next);
  }

  /** Release 0.7 kept the creator of an export only in the database. */
  async recordCreators(): Promise<void> {
    const { core } = this;
    const rows = await core.db
      .selectFrom('volume_attachment')
      .selectAll()
      .where('export_creator', 'is not', null)
      .execute();
    for (const row of rows) {
      const creator = row.export_creator ?? operatorUser;
      const record: CredentialRecord =
        creator === operatorUser
          ? projectRecord(core)
          : await core.users.recordOfDelegation(creator);
      const stored = await unlessMissing(core.engine.credentials(row.volume_id, engineIdOf(row)));
      if (stored !== undefined && stored.record === undefined)
        await replaceRecord(core, row, record);
      const changes = {
        export_creator: null,
        record_json: stored?.record ?? JSON.stringify(record),
      };
      await updateRows(core.db, 'volume_attachment', { id: row.id }, changes);
    }
  }

  private select(
    table: 'volume_attachment' | 'volume_transfer',
    { projectIds = [], volumeId = '', userId }: VolumeCredentialFilter,
  ) {
    const { db } = this.core;
    const volumes = db
      .selectFrom('volume')
      .select('id')
      .where('project_id', 'in', ['', ...projectIds]);
    return db
      .selectFrom(table)
      .select(['id', 'volume_id'])
      .where((row) =>
        row.or([
          row('volume_id', '=', volumeId),
          row('volume_id', 'in', volumes),
          ...(userId === undefined ? [] : [row('record_json', 'like', `%"${userId}"%`)]),
        ]),
      )
      .orderBy('created_at_us')
      .execute();
  }
}
