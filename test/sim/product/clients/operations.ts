/** Which writing operations of the sweep the clients use, and why they do not use the others. */
import { operations } from '../../../sweep/operations/table.ts';

/** `Subjects` runs these as the sweep defines them. */
const ofSubjects =
  /^(s3|swift) |^operator (bucket(?!-task)|container|key)-|^job (lifecycle|replication|inventory|expiry)\b/;

export const subjectOperations = [...operations].filter(([name]) => ofSubjects.test(name));

/** `VolumeUsers` has its own requests for these, and a model of every sector. */
export const volumeOperations: readonly string[] = [
  ...['create empty', 'create snapshot', 'create object', 'delete', 'snapshot', 'deleteSnapshot'],
  ...['revert snapshot', 'open write', 'open churn', 'attach', 'detach', 'backup', 'restore'],
  'backups create',
].map((name) => `volume ${name}`);

const because = (reason: string, ...names: string[]) =>
  names.map((name) => [name, reason] as const);

export const exemptions: ReadonlyMap<string, string> = new Map([
  ...because(
    'It needs a foreign store, and the simulated network has none.',
    ...['operator import-start', 'operator import-change', 'operator import-cancel'],
  ),
  ...because(
    'It needs the image service or a real file, which `--only storage` on a simulated machine lacks.',
    ...['operator image-create', 'volume create stream'],
  ),
  ...because(
    'It needs a second project with a reseller, and the clients have one project.',
    ...['job staleUploads', 'job reaper', 'job account'],
  ),
  ...because(
    'Only the volume and compute APIs call it, and the clients speak neither.',
    ...['volume create replacing', 'volume settleReplacement new', 'volume settleReplacement old'],
    ...['volume offerAttachment', 'volume settleAttachment', 'volume rekey'],
    ...['volume snapshotTogether', 'volume usage', 'volume openReadOnly'],
  ),
  ...because(
    'The model of `VolumeUsers` has a fixed size and no history. The `volumes` simulation has both.',
    ...['volume create clone', 'volume create instant', 'volume revert instant', 'volume extend'],
    ...['volume open trim', 'volume change retention'],
  ),
  ...because(
    'It is a call of the volume service above the gateway. `VolumeUsers` sends its own.',
    ...[...operations.keys()].filter((name) => /^(operator volume-|workflow )/.test(name)),
  ),
  ...because(
    "The operator's reverts of `VolumeUsers` take an undo point.",
    ...['volume revert undoable snapshot', 'volume revert undoable instant'],
  ),
  ...because(
    'The model of `VolumeUsers` has no history and no expiry. The model of sequences has both.',
    ...[...operations.keys()].filter((name) => name.startsWith('job volumeExpiry ')),
  ),
  ...because(
    '`VolumeUsers` restores every backup as a new volume. A unit test interleaves deletions.',
    ...['volume backups delete parent', 'volume backups delete last', 'volume backups restore'],
  ),
  ...because(
    'A backup packs real files, and reaches its target by real HTTP.',
    ...[...operations.keys()].filter((name) => name.startsWith('backup ')),
  ),
  ...because(
    'A task changes objects after its call has returned, and `Subjects` cannot tell when it has ended.',
    ...[...operations.keys()].filter((name) => name.startsWith('operator bucket-task-')),
  ),
  ...because('It changes no sector.', 'volume change limits'),
]);
