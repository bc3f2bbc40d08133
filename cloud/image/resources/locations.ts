/** Image locations: adding an object as image data, and showing the location to services. */
import type { Static } from 'typebox';
import Type from 'typebox';
import { closedObject, type Route } from '#core/api';
import { callerOf, type ImageCaller, projectOf, type Request, route } from '../caller.ts';
import { objectAt } from '../content/user-objects.ts';
import type { ImageCore } from '../core.ts';
import { conflict, invalid } from '../failures.ts';
import { getImage } from '../images/access.ts';
import { quotaLeft } from '../images/quotas.ts';
import type { ImageRecord } from '../images/records.ts';
import { hashAlgorithm, storeId } from '../images/view.ts';
import { startTask } from '../tasks/task-rows.ts';

const locationBody = closedObject({
  url: Type.String({ minLength: 1, maxLength: 4_096 }),
  validation_data: Type.Optional(
    closedObject({
      os_hash_algo: Type.Optional(Type.String({ maxLength: 64 })),
      os_hash_value: Type.Optional(Type.String({ maxLength: 128 })),
    }),
  ),
});

type LocationBody = Static<typeof locationBody>;

export function locationRoutes(core: ImageCore): Route<ImageCaller>[] {
  return [
    route.post('/v2/images/:image_id/locations', {
      policy: 'any-token',
      body: locationBody,
      handle: async (request) => {
        await addLocation(core, request);
        return { status: 202 };
      },
    }),
    route.get('/v2/images/:image_id/locations', {
      policy: 'any-token',
      handle: async (request) => {
        const image = await getImage(core, request, 'fetch_image_location');
        return { body: locationsOf(image) };
      },
    }),
  ];
}

/** Only this service can read the location. It reveals which images share their data. */
const locationsOf = ({ content_id: contentId }: ImageRecord) =>
  contentId === null ? [] : [{ url: `pileus://${contentId}`, metadata: { store: storeId } }];

async function addLocation(core: ImageCore, request: Request<LocationBody>): Promise<void> {
  const { url, validation_data: validation } = request.body;
  const image = await getImage(core, request, 'add_image_location');
  checkState(image);
  const sha512 = hashOf(validation);
  const object = await objectAt(core, request, url);
  if (object === undefined)
    throw invalid(
      `Location ${url.slice(0, 255)} is invalid: it is not an object in this cloud. Use the web-download import method for other URLs.`,
    );
  await quotaLeft(core, image.owner, 'size_total');
  await core.change(async (tx) => {
    checkState(await getImage(core, request, 'get_image', tx));
    await startTask(core, tx, {
      type: 'location_import',
      owner: projectOf(request),
      imageId: image.id,
      userId: callerOf(request).userId,
      requestId: request.requestId,
      input: { image_id: image.id, loc_url: url, validation_data: validation ?? {} },
      source: { method: 'location', uri: url, object, ...(sha512 === undefined ? {} : { sha512 }) },
    });
  });
}

function checkState(image: ImageRecord): void {
  if (image.status !== 'queued')
    throw conflict(
      `Location can only be added to an image in 'queued' state; image ${image.id} is ${image.status}`,
    );
  for (const name of ['container_format', 'disk_format'] as const)
    if (image[name] === null)
      throw conflict(`The image has no '${name}'. Set it before adding a location`);
}

function hashOf(validation: LocationBody['validation_data']): string | undefined {
  if (validation?.os_hash_algo === undefined && validation?.os_hash_value === undefined)
    return undefined;
  const { os_hash_algo: algorithm, os_hash_value: value } = validation;
  if (algorithm !== hashAlgorithm)
    throw invalid(`validation_data: 'os_hash_algo' must be ${hashAlgorithm}`);
  if (value === undefined || !/^[0-9a-fA-F]{128}$/.test(value))
    throw invalid("validation_data: 'os_hash_value' must be the 128 hex digits of a SHA-512");
  return value;
}
