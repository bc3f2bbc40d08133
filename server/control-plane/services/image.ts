/** The image service (Glance), with the guest image that a new cloud starts with. */
import { currentImageUsage } from '#cloud/image';
import { registerGuest } from '#cloud/image/guest-image';
import { beginUsage } from '#core/usage';
import { imageCalls } from '../calls/image-calls.ts';
import { openImages } from '../images/open-images.ts';
import type { OpenService } from './service.ts';

export const open: OpenService<'image'> = async (parts) => {
  const { core, data, folder, context, opened } = parts;
  const { objects, gateway, endpoints } = data;
  const stores = { folder, objects, gateway, endpoints };
  await beginUsage(core.state, 'image', context.clock.latestUs(), currentImageUsage);
  const images = await openImages({ ...core, ...stores }, context, opened);
  return {
    provides: images,
    apis: { '/image': images.service },
    calls: imageCalls(images.local, core),
    startWork: async () => {
      if (parts.preparesMachine && context.settings.image.guest)
        await registerGuest({ ...core, images });
    },
  };
};
