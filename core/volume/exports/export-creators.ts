/**
 * Deletes an export, or a host's Cinder attachment, when its creator is deleted or disabled, or may
 * no longer create it. That is checked after each change of identity, and periodically, since
 * memberships also expire. A server's attachment stays, as the server does.
 */
import { type StepOutcome, startJob, type Undo } from '#common';
import { disconnect } from '../attachments.ts';
import type { VolumeCore } from '../core.ts';
import { operatorUser } from '../operator/parts.ts';
import { addUserMessage } from '../status/messages.ts';
import type { AttachmentRow } from '../tables.ts';
import { engineIdOf, isExport } from './export-rows.ts';

const roundMs = 300_000;

export class ExportCreators {
  private readonly core: VolumeCore;

  constructor(core: VolumeCore) {
    this.core = core;
  }

  start(opened: Undo): void {
    const { clock, log, users, operations } = this.core;
    const work = { name: 'export-creators', step: () => this.step() };
    const isPaused = () => !operations.restore.isChecked;
    const job = startJob(work, { clock, log, restRatio: 3, idleMs: roundMs, isPaused });
    const stop = users.onChanged(job.wake);
    opened.add(() => job.stop());
    opened.add(async () => stop());
  }

  async step(): Promise<StepOutcome> {
    const rows = await this.ofHosts().where('export_creator', '<>', operatorUser).execute();
    // An export that cannot be ended must not keep the later ones open.
    const errors: unknown[] = [];
    for (const row of rows) await this.endIfDue(row).catch((error: unknown) => errors.push(error));
    if (errors.length > 0) throw errors[0];
    return 'idle';
  }

  /** For `status`. Ending these on a guess would cut off disks that are rightly in use. */
  async notes(): Promise<string[]> {
    const rows = await this.ofHosts()
      .where('export_name', 'is not', null)
      .where('export_creator', 'is', null)
      .where('volume_id', 'in', (query) =>
        query.selectFrom('volume').select('id').where('user_id', '<>', operatorUser),
      )
      .execute();
    const [first] = rows.filter(isExport);
    if (first === undefined) return [];
    const { volume_id: volume, export_name: name } = first;
    const options = `${first.mode === 'ro' ? ' --read-only' : ''}${first.export_snapshot ? ` --snapshot ${first.export_snapshot}` : ''}`;
    return [
      `Volume exports whose creator is unknown do not end with that user's access (${rows.length}). Delete the first with \`pileus volume detach ${volume} ${name}\`, or keep it with \`pileus volume export ${volume} --id ${name}${options}\``,
    ];
  }

  private ofHosts() {
    const all = this.core.db.selectFrom('volume_attachment').selectAll();
    return all.where('server_id', 'is', null).orderBy('created_at_us');
  }

  /** The gateway suspends the exports of a disabled project, which return with it. */
  private async hasEnded({ export_creator: creator, project_id }: AttachmentRow): Promise<boolean> {
    const { users } = this.core;
    if (creator == null) return false;
    const now = await users.rolesOf(creator);
    const isMember = now?.projectId === project_id && now.names.includes('member');
    if (now !== undefined && (now.areUnchanged || isMember || now.names.includes('admin')))
      return false;
    return await users.isProjectOpen(project_id);
  }

  private async endIfDue(row: AttachmentRow): Promise<void> {
    if (!(await this.hasEnded(row))) return;
    const { core } = this;
    const [id, name] = [row.volume_id, engineIdOf(row)];
    const kind = isExport(row) ? 'export' : 'attachment';
    await core.change((transaction) =>
      addUserMessage(core, transaction, {
        id: row.id,
        projectId: row.project_id,
        resource: { type: 'VOLUME', id },
        event: 'VOLUME_VOLUME_EXPORT_ENDED',
        text: `The ${kind} ${name} of volume ${id} was deleted, because the user who created it has lost access to the project. Create a new ${kind} for its host.`,
        requestId: '',
      }),
    );
    await disconnect(core, row, { force: true });
    core.log.warn({ volume: id, export: name }, 'deleted an export whose creator has lost access');
  }
}
