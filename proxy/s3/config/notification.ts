/** A bucket's event notification configuration. */

import { hash } from 'node:crypto';
import { accessEvents, amazonEvents, minioEvents } from '../notify/event-names.ts';
import { invalidArgument, S3Failure } from '../reply/s3-failure.ts';
import { xmlSchemas } from '../xml/documents.ts';
import type { XmlNode } from '../xml/parse.ts';
import { malformedXml, shortened } from '../xml/schema.ts';
import { element, wrap } from '../xml/write.ts';
import type { BucketDocument } from './bucket-document.ts';
import { requiredText } from './document-fields.ts';

export interface NotificationRule {
  readonly id: string;
  /** The rule's XML element, which determines the element of its target. */
  readonly kind: keyof typeof kinds;
  readonly target: string;
  readonly events: readonly string[];
  readonly prefix: string;
  readonly suffix: string;
}

const kinds = {
  TopicConfiguration: 'Topic',
  QueueConfiguration: 'Queue',
  CloudFunctionConfiguration: 'CloudFunction',
} as const;

const rulesMax = 100;

/** Release 0.3 fails on an unknown `Event` in a stored rule, and skips other elements. */
const storedMinioEvent = 'MinioEvent';

export const notificationDocument: BucketDocument<readonly NotificationRule[]> = {
  field: 's3-notification',
  schema: xmlSchemas.notification,
  absent: { inner: '' },
  parse: (root) => {
    const rules = Object.keys(kinds).flatMap((kind) =>
      isKind(kind) ? root.children(kind).map((node) => parseRule(kind, node)) : [],
    );
    if (rules.length > rulesMax)
      throw malformedXml(`the configuration can have at most ${rulesMax} rules`);
    const repeated = rules.find(({ id }, at) => rules.findIndex((one) => one.id === id) < at);
    if (repeated === undefined) return rules;
    const message =
      repeated.id === generatedId(repeated)
        ? overlapMessage
        : 'Same ID used for multiple configurations.';
    throw new S3Failure('InvalidArgument', { message });
  },
  render: (rules) => rules.map(renderRule).join(''),
  shown: (stored) => stored.replaceAll(`${storedMinioEvent}>`, 'Event>'),
  check: async (rules, { services, container }) => {
    for (const { target, events } of rules) {
      const format = await services.notifier.formatOf(target, container.account);
      if (format === undefined)
        throw invalidArgument(
          target,
          'null',
          `Unable to validate the following destination configurations: ${shortened(target)} names no target of this project. Ask the operator for a name in \`pileus target list\` that has the project, and use arn:aws:sqs:::NAME or arn:minio:sqs::NAME:webhook`,
        );
      const unsent = events.find((event) => !amazonEvents.has(event) && !accessEvents.has(event));
      if (unsent !== undefined && format !== 'minio')
        throw invalidArgument(
          unsent,
          'null',
          `The event ${unsent} is sent only to a target with the option format=minio. Use Amazon's name of the event, or another target`,
        );
    }
  },
};

/** `mc event add --ignore-existing` matches on MinIO's wording. */
const overlapMessage =
  'An object key name filtering rule defined with overlapping prefixes, overlapping suffixes, or overlapping combinations of prefixes and suffixes for the same event types.';

function generatedId({ kind, target, events, prefix, suffix }: Omit<NotificationRule, 'id'>) {
  return hash('md5', JSON.stringify({ kind, target, events, prefix, suffix }));
}

function isKind(name: string): name is keyof typeof kinds {
  return Object.hasOwn(kinds, name);
}

function parseRule(kind: keyof typeof kinds, node: XmlNode): NotificationRule {
  const target = requiredText(node, kinds[kind]);
  const events = [...node.children('Event'), ...node.children(storedMinioEvent)]
    .map(({ text }) => text.trim())
    // In the order in which they are stored, so that a rule keeps its generated ID.
    .sort((one, other) => Number(amazonEvents.has(other)) - Number(amazonEvents.has(one)));
  for (const event of events)
    if (![amazonEvents, accessEvents, minioEvents].some((known) => known.has(event)))
      throw invalidArgument(
        event,
        'null',
        `The event is not supported for notifications: ${shortened(event)}. Remove it from the rule`,
      );
  const rule = { kind, target, events, ...parseFilter(node) };
  return { ...rule, id: node.childText('Id')?.trim() || generatedId(rule) };
}

function parseFilter(node: XmlNode): { readonly prefix: string; readonly suffix: string } {
  const key = node.child('Filter')?.child('S3Key');
  const filter: { prefix?: string; suffix?: string } = {};
  for (const rule of key?.children('FilterRule') ?? []) {
    const name = requiredText(rule, 'Name').toLowerCase();
    if (name !== 'prefix' && name !== 'suffix')
      throw invalidArgument(
        'FilterRule.Name',
        name,
        'filter rule name must be either prefix or suffix',
      );
    if (filter[name] !== undefined)
      throw invalidArgument(
        'FilterRule.Name',
        name,
        `Cannot specify more than one ${name} rule in a filter.`,
      );
    filter[name] = rule.childText('Value') ?? '';
  }
  return { prefix: filter.prefix ?? '', suffix: filter.suffix ?? '' };
}

function renderRule({
  id,
  kind,
  target,
  events: requested,
  prefix,
  suffix,
}: NotificationRule): string {
  const rule = (name: string, value: string) =>
    value === '' ? '' : wrap('FilterRule', element('Name', name) + element('Value', value));
  const rules = rule('prefix', prefix) + rule('suffix', suffix);
  return wrap(
    kind,
    element('Id', id) +
      element(kinds[kind], target) +
      requested
        .map((event) => element(amazonEvents.has(event) ? 'Event' : storedMinioEvent, event))
        .join('') +
      (rules === '' ? '' : wrap('Filter', wrap('S3Key', rules))),
  );
}
