/** The bare-metal service (Ironic). */

import { createBareMetal } from '#cloud/baremetal';
import { ensureRamdisk } from '#cloud/baremetal/deploy-ramdisk';
import { isFailure, startJob } from '#common';
import { invalid } from '#core/api';
import { authenticatorFor } from '#core/identity';
import { PayloadCipher } from '#core/secret';
import { outgoingGateOf } from '#membership/folder/restored-copy';
import type { OpenService } from './service.ts';

export const open: OpenService<'baremetal'> = async ({
  core,
  data,
  folder,
  services,
  context,
  opened,
}) => {
  const { random, settings } = context;
  const log = context.log.child({ room: 'baremetal' });
  const { observers } = context;
  const images = services.get('image').forVolumes;
  const { volumes } = data.gateway;
  const cipher = new PayloadCipher(data.objects.keys, random);
  const bareMetal = createBareMetal(
    {
      state: core.state,
      operations: core.operations,
      settings: settings.baremetal,
      clock: context.clock,
      random,
      log,
      observers,
      networks: services.get('network').networks.machines,
      outgoing: outgoingGateOf(folder),
      ramdisk: ensureRamdisk,
      passwords: {
        encrypt: async (id, password) =>
          JSON.stringify(await cipher.seal(id, Buffer.from(password))),
        decrypt: async (id, encrypted) => String(await cipher.open(id, JSON.parse(encrypted))),
      },
      images: {
        check: async (id, token) => {
          const unusable = invalid(
            `Image ${id} is not an active whole-disk image. Correct image_source in instance_info.`,
          );
          const image = await images.find(id, token).catch((error: unknown) => {
            throw isFailure(error, 'missing') || isFailure(error, 'conflict') ? unusable : error;
          });
          if (image.containerFormat === 'docker') throw unusable;
        },
        findDisk: async (id) => {
          const volumeId = await images.volumeOf(id);
          return volumeId === undefined
            ? undefined
            : { volumeId, sizeBytes: (await volumes.get(volumeId)).sizeBytes };
        },
        read: (id, part) => volumes.read(id, part),
      },
    },
    authenticatorFor(core.identity, 'baremetal'),
  );
  await services.get('compute').followNodes(bareMetal.forServers);
  return {
    provides: bareMetal,
    apis: { '/baremetal': bareMetal.service },
    startWork: async () => {
      const idleMs = settings.baremetal.syncSeconds * 1_000;
      const job = startJob(bareMetal.sync, {
        clock: context.clock,
        log,
        observers,
        restRatio: 1,
        idleMs,
      });
      opened.defer(() => job.stop());
    },
  };
};
