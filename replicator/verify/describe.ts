/** Names damage as its owner knows it, with a remedy. */
import type { ItemName, Lack, StoredBucket } from '#objects';
import type { Damage, Finding, StoredVolume, Subject, VolumePoint } from './findings.ts';
import { projectOf } from './walk.ts';

export interface Names {
  /** Undefined if the project is gone, or identity cannot be read. */
  project(id: string): Promise<string | undefined>;
  /** The images by the ID of their content. Empty while the control plane is down. */
  images(): Promise<ReadonlyMap<string, { readonly id: string; readonly name: string }>>;
}

type Described = Omit<Finding, 'state'>;

/** The project that holds the cloud's own data. */
export const serviceProject = 'service';
const imageBucket = 'images';
/** The objects of a backup through the volume API, or through `pileus volume backup`. */
const backupKey =
  /^(?:volume_)?([0-9a-f-]{36})\/(?:data\/.+|(?:backup_)?([0-9a-f-]{36}|[\dT-]{23}Z)\/(?:\d{8}|manifest|record))$/;

const remedies = {
  unavailable:
    'bring back the devices that `pileus status` lists. If they are lost for good, remove them as it advises, and verify again',
  degraded:
    'repair restores it by itself, once the devices that `pileus status` lists are in service',
};

/** What to try before the remedy that gives the item up. */
const firstSteps: Record<Lack['lacks'], string> = {
  key: "check that secrets/salt is this cluster's, and was when the data was written (docs/recipes/lost-system-disk.md). If so, no other key can decrypt the data:",
  segment: 'upload the segment again with the same content. Otherwise give up the large object:',
};

/** A forecast does not search the other copies. */
export const afterRepair = (finding: Finding): Finding =>
  finding.state === 'lost'
    ? {
        ...finding,
        remedy: `once the devices are given up, repair fetches it from another region, a replication target or the off-site backup. Only if \`pileus verify\` then finds no copy: ${finding.remedy}`,
      }
    : finding;

function keepFor(copiesIn: readonly string[]): string {
  const places = copiesIn.length > 0 ? copiesIn.join(' or ') : 'another place';
  return `keep it, because ${places} may have an intact copy, and a deletion can reach that too. Repair tries again by itself, and at each \`pileus verify\``;
}

export async function describe(all: readonly Damage[], names: Names): Promise<Finding[]> {
  const projects = new Map<string | undefined, string | undefined>();
  for (const id of new Set(all.map(({ subject }) => projectIdOf(subject))))
    projects.set(id, id && (await names.project(id)));
  const images = [...projects.values()].includes(serviceProject) ? await names.images() : undefined;
  return all.map(({ subject, ...damage }) => {
    const projectId = projectIdOf(subject);
    const project = projects.get(projectId);
    const own = describeSubject(subject, damage.ranges !== undefined);
    const named = project === serviceProject ? asImage(own, images) : own;
    const isShown = projectId !== undefined && named.kind !== 'image';
    const what = isShown ? `${named.what} of project ${project ?? projectId}` : named.what;
    const last = damage.lacks ? `${firstSteps[damage.lacks]} ${named.remedy}` : named.remedy;
    const ofLoss = damage.copiesIn ? keepFor(damage.copiesIn) : last;
    const remedy = damage.state === 'lost' ? ofLoss : remedies[damage.state];
    return { ...damage, ...named, what, remedy, projectId, project };
  });
}

function projectIdOf(subject: Subject): string | undefined {
  if (subject.of === 'cluster') return undefined;
  if (subject.of === 'project') return subject.project;
  return subject.of === 'volume' ? subject.volume.project : projectOf(subject.bucket.account);
}

function describeSubject(subject: Subject, hasRanges: boolean): Described {
  const remedy = remedies.unavailable;
  switch (subject.of) {
    case 'item':
      return describeItem(subject.bucket, subject.item);
    case 'volume':
      return describePoint(subject.volume, subject.point, hasRanges);
    case 'bucket':
      return {
        kind: 'bucket',
        bucket: subject.bucket.name,
        what: `bucket ${subject.bucket.name}`,
        remedy,
      };
    case 'project':
      return { kind: 'project', what: `the ${subject.what}`, remedy };
    case 'cluster':
      return { kind: 'cluster', what: 'buckets and volumes that cannot be listed, if any', remedy };
  }
}

function describeItem({ name: bucket }: StoredBucket, item: ItemName): Described {
  const { kind, name: key } = item;
  const path = `${bucket}/${key}`;
  if (item.kind === 'part') {
    const { uploadId, part } = item;
    const what = `part ${part} of the upload ${uploadId} to ${path}`;
    return {
      kind,
      bucket,
      key,
      uploadId,
      part,
      what,
      remedy: 'upload the part again, or abort the upload',
    };
  }
  const { versionId } = item;
  const [, volumeId, backup] = backupKey.exec(key) ?? [];
  if (volumeId !== undefined) {
    const what = `${backup ? `backup ${backup}` : 'the backups'} of volume ${volumeId}, in the object ${path}`;
    const remedy =
      'make a full backup of the volume, then delete this backup and those that build on it';
    return { kind: 'backup', bucket, key, versionId, volumeId, what, remedy };
  }
  if (versionId === undefined)
    return {
      kind,
      bucket,
      key,
      what: `object ${path}`,
      remedy: 'upload it again from a copy, or delete it',
    };
  const what = `${kind === 'object' ? 'current version' : 'version'} ${versionId} of ${path}`;
  const remedy = 'upload it again from a copy if you need it, and delete this version by its ID';
  return { kind, bucket, key, versionId, what, remedy };
}

function describePoint(
  { id, name }: StoredVolume,
  point: VolumePoint,
  hasRanges: boolean,
): Described {
  const volume = `volume ${name === id ? id : `${name} (${id})`}`;
  const common = { kind: point.kind, volumeId: id, volume: name };
  if (point.kind === 'snapshot') {
    const what = `snapshot ${point.name || point.id} of ${volume}`;
    return { ...common, snapshotId: point.id, what, remedy: 'delete the snapshot' };
  }
  if (point.kind === 'history') {
    const what = `the history since ${new Date(point.atUs / 1000).toISOString()} of ${volume}`;
    const remedy = 'take a snapshot or a backup. The history expires with the retention period';
    return { ...common, what, remedy };
  }
  const replace = 'clone an intact snapshot or restore a backup, and delete this volume';
  const remedy = hasRanges
    ? `overwrite or discard these ranges. Or ${replace}`
    : `it cannot be opened again, so if it is attached, copy its data from there now. Otherwise ${replace}`;
  return { ...common, what: volume, remedy };
}

/** An image's content is an object, in pieces if it is large, or a read-only volume. */
function asImage(
  own: Described,
  images: Awaited<ReturnType<Names['images']>> | undefined,
): Described {
  const isObject = own.bucket === imageBucket && own.key !== undefined;
  const content = isObject ? own.key?.replace(/\.\d+$/, '') : own.volumeId;
  const image = images?.get(content ?? '');
  if (image === undefined && !isObject) return own;
  const what = image
    ? `image ${image.name} (${image.id})`
    : `the image with the content ${content}`;
  return {
    ...own,
    kind: 'image',
    imageId: image?.id,
    what,
    remedy: 'delete the image, and upload it again',
  };
}
