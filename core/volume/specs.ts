/** Translates a volume type's extra specs and QoS specs for the engine. */
import { isBadInput } from '#common/input/bad-input';
import { parseSpanIn } from '#common/input/quantities';
import type { EngineQos, EngineTypeSettings } from './engine.ts';
import { volumeFailure } from './failures.ts';
import { parseMap } from './fields.ts';
import type { QosRow, TypeRow } from './tables.ts';

/** The extra specs that all users may see. The other specs are for administrators. */
export const visibleSpecs = ['RESKEY:availability_zones', 'multiattach', 'replication_enabled'];

/** Extra specs write a flag as `<is> True`. */
export function isTrue(spec: string | undefined): boolean {
  return spec !== undefined && /^<is>\s*true$/i.test(spec.trim());
}

export function typeAllowsMultiattach(type: TypeRow): boolean {
  return isTrue(parseMap(type.specs_json).multiattach);
}

/** QoS specs that the gateway enforces, by Cinder's front-end names. */
const qosFields: Readonly<Record<string, keyof EngineQos>> = {
  total_iops_sec: 'iops',
  read_iops_sec: 'readIops',
  write_iops_sec: 'writeIops',
  total_bytes_sec: 'bytesPerS',
  read_bytes_sec: 'readBytesPerS',
  write_bytes_sec: 'writeBytesPerS',
  total_iops_sec_per_gb: 'iopsPerGib',
  total_bytes_sec_per_gb: 'bytesPerSPerGib',
};

/** The gateway enforces the limits for both the front-end and the back-end consumer. */
export function engineQos(qos: QosRow | undefined): EngineQos {
  if (qos === undefined) return {};
  const limits: Partial<Record<keyof EngineQos, number>> = {};
  for (const [name, value] of Object.entries(parseMap(qos.specs_json))) {
    const field = Object.hasOwn(qosFields, name) ? qosFields[name] : undefined;
    const limit = Number(value);
    if (field !== undefined && Number.isFinite(limit) && limit > 0) limits[field] = limit;
  }
  return limits;
}

/** The point-in-time retention of a type's volumes: `3600`, `90m`, `12h` or `7d`. */
export const retentionSpec = 'pileus:retention';
export const durabilitySpec = 'pileus:durability';
const disksSpec = 'pileus:disks';
/**
 * The region that a replicated type's volumes are mirrored to; by default the first other region.
 */
export const regionSpec = 'pileus:replication_region';

const retentionSMax = 366 * 86_400;

/** In seconds. Undefined for an invalid duration. */
export function retentionOf(text: string): number | undefined {
  try {
    return parseSpanIn('seconds', text, { min: 0, max: retentionSMax });
  } catch (error) {
    if (!isBadInput(error)) throw error;
    return undefined;
  }
}

export function isDurability(text: string): text is 'local' | 'replicated' {
  return text === 'local' || text === 'replicated';
}

/** Why a `pileus:` spec is invalid. Undefined for a valid spec or another prefix. */
function badSpec(name: string, value: string): string | undefined {
  if (name === retentionSpec && retentionOf(value) === undefined)
    return `${retentionSpec} must be a time of at most 366 days such as 90m, 12h or 7d.`;
  if (name === durabilitySpec && !isDurability(value))
    return `${durabilitySpec} must be local or replicated.`;
  if (name === disksSpec && value !== 'ssd' && value !== 'hdd')
    return `${disksSpec} must be ssd or hdd.`;
  const known = [retentionSpec, durabilitySpec, disksSpec, regionSpec];
  if (name.startsWith('pileus:') && !known.includes(name))
    return `Unknown extra spec ${name}. Use ${retentionSpec}, ${durabilitySpec}, ${disksSpec} or ${regionSpec}.`;
  return undefined;
}

/** `pileus:` specs are enforced, so they must be valid. */
export function refuseBadSpecs(specs: Readonly<Record<string, string | null>>): void {
  for (const [name, value] of Object.entries(specs)) {
    const why = badSpec(name, value ?? '');
    if (why !== undefined) throw volumeFailure('invalid-input', { why });
  }
}

export function engineTypeSettings(specsJson: string): Omit<EngineTypeSettings, 'qos'> {
  const specs = parseMap(specsJson);
  const durability = specs[durabilitySpec] ?? '';
  return {
    retentionS: retentionOf(specs[retentionSpec] ?? '0') ?? 0,
    disks: specs[disksSpec] === 'hdd' ? 'hdd' : 'ssd',
    ...(isDurability(durability) ? { durability } : {}),
  };
}

/** Extra specs without a scope, or with the scope `capabilities`, must match these capabilities. */
export const capabilities: Readonly<Record<string, string>> = {
  volume_backend_name: 'pileus',
  vendor_name: 'Pileus',
  storage_protocol: 'nbd',
  thin_provisioning_support: 'True',
  thick_provisioning_support: 'False',
  multiattach: 'True',
  online_extend_support: 'True',
  QoS_support: 'True',
  consistent_group_snapshot_enabled: 'True',
  group_replication_enabled: 'False',
  consistent_group_replication_enabled: 'False',
  replication_enabled: 'False',
};

/** The first extra spec that the backend does not meet. `canReplicate` meets replication specs. */
export function findUnmetSpec(specsJson: string, canReplicate = false): string | undefined {
  for (const [name, requirement] of Object.entries(parseMap(specsJson))) {
    const key = name.startsWith('capabilities:') ? name.slice('capabilities:'.length) : name;
    if (key.includes(':') || !Object.hasOwn(capabilities, key)) continue;
    const operand = requirement.replace(/^(<is>|s==|==|=)\s*/i, '').trim();
    if (canReplicate && key.endsWith('replication_enabled') && isTrue(requirement)) continue;
    if (operand.toLowerCase() !== capabilities[key]?.toLowerCase()) return name;
  }
  return undefined;
}
