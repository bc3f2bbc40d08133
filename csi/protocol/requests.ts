/** The parts that requests share. An absent text is decoded as empty, and a message as null. */
import { Failure } from '#common/failure';

export type Pairs = Readonly<Record<string, string>>;

export interface CapacityRange {
  readonly requiredBytes: number;
  readonly limitBytes: number;
}

export interface VolumeCapability {
  readonly block: object | null;
  readonly mount: { readonly fsType: string; readonly mountFlags: readonly string[] } | null;
  readonly accessMode: { readonly mode: string } | null;
}

export interface OfVolume {
  readonly volumeId: string;
}

export const fileSystems = ['ext4', 'xfs'] as const;
export type FileSystemType = (typeof fileSystems)[number];

export const badRequest = (message: string) => new Failure('invalid', 'bad-request', message);

/** Returns the field's value. `name` is the specification's. */
export function required<T>(value: T | null, name: string): T {
  if (value !== null && value !== '' && !(Array.isArray(value) && value.length === 0)) return value;
  throw badRequest(`The request lacks ${name}`);
}

export const isReaderOnly = ({ accessMode }: VolumeCapability): boolean =>
  accessMode?.mode.endsWith('_READER_ONLY') === true;

export const isShared = ({ accessMode }: VolumeCapability): boolean =>
  accessMode?.mode.startsWith('MULTI_NODE_') === true;

export function whyUnsupported({ block, mount, accessMode }: VolumeCapability): string | undefined {
  if (block === null && mount === null) return 'The capability is neither block nor mount';
  if (!/^(SINGLE|MULTI)_NODE_/.test(String(accessMode?.mode)))
    return 'The capability has no access mode';
  if (block !== null && isShared({ block, mount, accessMode }))
    return 'A raw block volume is used by one node at a time. Choose ReadWriteOnce or ReadWriteOncePod';
  if (mount?.fsType && !fileSystems.some((type) => type === mount.fsType))
    return `The file system ${mount.fsType} is not supported. Choose ${fileSystems.join(' or ')}`;
  return undefined;
}

/** For a volume that is not a share. */
export const notShared =
  'The volume is used by one node at a time. Choose ReadWriteOnce or ReadWriteOncePod';

export function supported(capability: VolumeCapability | null): VolumeCapability {
  const given = required(capability, 'volume_capability');
  const why = whyUnsupported(given);
  if (why !== undefined) throw badRequest(why);
  return given;
}
