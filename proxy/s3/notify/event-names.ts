/** The names of events at Amazon and in MinIO, and which of them a rule selects. */
import type { EventFormat } from './targets/definition.ts';

const creations = [
  'ObjectCreated:Put',
  'ObjectCreated:Post',
  'ObjectCreated:Copy',
  'ObjectCreated:CompleteMultipartUpload',
] as const;
const deletions = [
  'ObjectRemoved:Delete',
  'ObjectRemoved:DeleteMarkerCreated',
  'LifecycleExpiration:Delete',
  'LifecycleExpiration:DeleteMarkerCreated',
] as const;
const updates = [
  'ObjectTagging:Put',
  'ObjectTagging:Delete',
  'ObjectAcl:Put',
  'LifecycleTransition',
] as const;
/** These events exist only in MinIO. */
const accesses = [
  'ObjectAccessed:Get',
  'ObjectAccessed:Head',
  'ObjectAccessed:Attributes',
  'ObjectAccessed:GetRetention',
  'ObjectAccessed:GetLegalHold',
] as const;

export type CreationEvent = (typeof creations)[number];
export type DeletionGroup = 'ObjectRemoved' | 'LifecycleExpiration';
/** The last two are sent only in MinIO's format. */
export type UpdateEvent = (typeof updates)[number] | 'ObjectRetention:Put' | 'ObjectLegalHold:Put';
export type AccessEvent = (typeof accesses)[number];
export type EventName = CreationEvent | (typeof deletions)[number] | UpdateEvent | AccessEvent;

const minioNames: Readonly<Partial<Record<EventName, string>>> = {
  'ObjectTagging:Put': 'ObjectCreated:PutTagging',
  'ObjectTagging:Delete': 'ObjectCreated:DeleteTagging',
  'ObjectRetention:Put': 'ObjectCreated:PutRetention',
  'ObjectLegalHold:Put': 'ObjectCreated:PutLegalHold',
  'LifecycleExpiration:Delete': 'ObjectRemoved:Delete',
  'LifecycleExpiration:DeleteMarkerCreated': 'ObjectRemoved:DeleteMarkerCreated',
  LifecycleTransition: 'ObjectTransition:Complete',
};

const groupOf = (event: string): string => `${event.split(':', 1)[0]}:*`;

const inRules = (events: readonly string[]): ReadonlySet<string> =>
  new Set(events.map((event) => `s3:${event}`));

/** What a rule may contain. */
export const amazonEvents = inRules([
  ...[...creations, ...deletions, ...updates],
  ...['ObjectCreated:*', 'ObjectRemoved:*', 'LifecycleExpiration:*', 'ObjectTagging:*'],
]);
export const accessEvents = inRules([...accesses, 'ObjectAccessed:*']);
/**
 * These names, and some of Amazon's names, select the events that have another name in MinIO's
 * format.
 */
export const minioEvents = inRules([...Object.values(minioNames), 'ObjectTransition:*']);

/** The name under which a target gets the event. Undefined unless `selected` has it. */
export function deliveredName(
  event: EventName,
  selected: readonly string[],
  format: EventFormat,
): string | undefined {
  const name = format === 'minio' ? (minioNames[event] ?? event) : event;
  const selects = (one: string) =>
    selected.includes(`s3:${one}`) || selected.includes(`s3:${groupOf(one)}`);
  return selects(event) || selects(name) ? name : undefined;
}
