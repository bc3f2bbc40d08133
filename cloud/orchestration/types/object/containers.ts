/** Swift containers and S3 buckets. */
import { isMap, mapsIn, textMapIn, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { checkExists } from '../entity.ts';
import { boolean, list, mandatory, map, oneOf, text } from '../schema.ts';
import type { Resource, ResourceAction, ResourceType } from '../type.ts';
import { adoptContainer, claim, release, sharersOf } from './ownership.ts';
import { callSwift, type Headers, showContainer } from './swift.ts';

const metadata = (prefix: string, values: Value | undefined): Headers =>
  Object.fromEntries(
    Object.entries(textMapIn(values)).map(([key, value]) => [prefix + key.toLowerCase(), value]),
  );

const stated = (headers: Readonly<Record<string, Value | undefined>>): Headers =>
  Object.fromEntries(
    Object.entries(headers).flatMap(([name, value]) =>
      value === undefined ? [] : [[name, textOf(value)]],
    ),
  );

function headerProblem(headers: Headers): string | undefined {
  for (const [name, value] of Object.entries(headers)) {
    if (!/^[\w!#$%&'*+.^`|~-]+$/.test(name))
      return `${JSON.stringify(name)} is not a valid header name: use letters, digits and hyphens`;
    if (/(?!\t)\p{Cc}/u.test(value))
      return `The value of ${name} contains a line break or another control character. Remove it`;
  }
  return undefined;
}

const shownOf = (resource: Resource) => showContainer(resource, resource.physicalId ?? '');

const common = {
  adopt: adoptContainer,
  check: checkExists('container', shownOf),
  attribute: async (resource, name) => {
    const shown = await shownOf(resource);
    if (shown === undefined) return null;
    const { accountUrl, headers } = shown;
    const values: ValueMap = {
      BytesUsed: Number(headers['x-container-bytes-used']),
      DomainName: new URL(accountUrl).hostname,
      HeadContainer: headers,
      ObjectCount: Number(headers['x-container-object-count']),
      RootURL: accountUrl,
      WebsiteURL: `${accountUrl}/${encodeURIComponent(resource.physicalId ?? '')}`,
    };
    return values[name] ?? null;
  },
  show: async (resource) => (await shownOf(resource))?.headers,
} satisfies Partial<ResourceType>;

const containerHeaders = (properties: ValueMap): Headers => ({
  ...metadata('x-container-meta-', properties['X-Container-Meta']),
  ...stated({
    'x-container-read': properties['X-Container-Read'],
    'x-container-write': properties['X-Container-Write'],
  }),
});

const accountHeaders = (properties: ValueMap): Headers =>
  metadata('x-account-meta-', properties['X-Account-Meta']);

const createContainer: ResourceAction = async (resource) => {
  const { properties, physicalId, physicalName } = resource;
  const name = physicalId ?? (textOf(properties.name ?? '') || physicalName.replaceAll('/', '-'));
  const result = await claim(resource, name, containerHeaders(properties));
  const headers = accountHeaders(properties);
  if (result.done && Object.keys(headers).length > 0)
    await callSwift(resource, { method: 'POST', headers });
  return result;
};

export const container: ResourceType = {
  ...common,
  name: 'OS::Swift::Container',
  holds: {
    what: ({ PurgeOnDelete: purges }) =>
      purges === true ? 'the objects in the container' : undefined,
    isTakenOver: (before, after) => Boolean(before.name) && before.name === after.name,
  },
  properties: {
    PurgeOnDelete: boolean({ default: false }),
    'X-Account-Meta': map(undefined, { default: {} }),
    'X-Container-Meta': map(undefined, { default: {} }),
    'X-Container-Read': text(),
    'X-Container-Write': text(),
    name: text({
      constraints: [
        { allowed_pattern: '[^/]*', description: 'A container name cannot contain a slash' },
      ],
    }),
  },
  attributes: {
    BytesUsed: 'The size of all objects in the container.',
    DomainName: 'The host name of the object store.',
    HeadContainer: 'The headers of the container.',
    ObjectCount: 'The number of objects in the container.',
    RootURL: 'The URL of the account.',
    WebsiteURL: 'The URL of the container.',
  },
  propertyConflict: (properties) =>
    headerProblem({ ...containerHeaders(properties), ...accountHeaders(properties) }),
  create: createContainer,
  reclaim: createContainer,
  remove: (resource) =>
    release(resource, {
      // After a failed update two resources can name one container. Both must allow the purge.
      purges: [resource, ...sharersOf(resource, resource.physicalId ?? '')].every(
        ({ properties }) => properties.PurgeOnDelete === true,
      ),
      remedy: 'Delete its objects, or set PurgeOnDelete or the deletion policy Retain.',
    }),
};

function bucketHeaders(properties: ValueMap, projectId: string): Headers {
  const { AccessControl: access, WebsiteConfiguration: site, Tags: tags } = properties;
  const { IndexDocument: index, ErrorDocument: error } = isMap(site) ? site : {};
  const readers: Headers = {
    AuthenticatedRead: `${projectId}:*`,
    PublicRead: '.r:*',
    PublicReadWrite: '.r:*',
  };
  const tagged = mapsIn(tags).map(({ Key: key = '', Value: value = '' }) => [textOf(key), value]);
  return {
    ...metadata('x-container-meta-s3-tag-', Object.fromEntries(tagged)),
    ...stated({
      'x-container-meta-web-index': index,
      'x-container-meta-web-error': error,
      'x-container-read': readers[textOf(access ?? 'Private')],
      // Swift has no ACL for anonymous writes.
      'x-container-write': access === 'PublicReadWrite' ? '*:*' : undefined,
    }),
  };
}

/** S3 clients insist on a DNS label. The end of a physical name is what makes it unique. */
const bucketName = ({ physicalName }: Resource): string =>
  physicalName
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .slice(-63)
    .replace(/^-/, '');

export const bucket: ResourceType = {
  ...common,
  name: 'AWS::S3::Bucket',
  // Its deletion fails while it has objects, so no change loses them.
  holds: { what: () => undefined },
  properties: {
    AccessControl: oneOf([
      ...['Private', 'PublicRead', 'PublicReadWrite', 'AuthenticatedRead'],
      ...['BucketOwnerRead', 'BucketOwnerFullControl'],
    ]),
    Tags: list(map({ Key: text(mandatory), Value: text(mandatory) })),
    WebsiteConfiguration: map({ ErrorDocument: text(), IndexDocument: text() }),
  },
  attributes: {
    DomainName: 'The host name of the object store.',
    WebsiteURL: 'The URL of the bucket.',
  },
  propertyConflict: (properties) => headerProblem(bucketHeaders(properties, '')),
  create: (resource) =>
    claim(
      resource,
      bucketName(resource),
      bucketHeaders(resource.properties, resource.stack.projectId),
    ),
  remove: (resource) =>
    release(resource, {
      purges: false,
      remedy: 'Delete its objects, or set the deletion policy Retain.',
    }),
};
