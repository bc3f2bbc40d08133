/** The entry point of the image service. */
import { type MountableService, Policy, type PolicyRules } from '#core/api';
import { qemuImgConverter } from '#core/disk-files/qemu-img';
import type { Differences } from '#core/operations';
import { compareImages, type ImageComparison } from './content/compare.ts';
import { ownersOf } from './content/contents.ts';
import { Sweeper } from './content/sweeper.ts';
import { type CoreOptions, ImageCore } from './core.ts';
import { type ImagesForVolumes, imagesForVolumes } from './for-volumes.ts';
import { declareQuotas } from './images/quotas.ts';
import { type LocalImages, localImages } from './local.ts';
import { imageRules } from './policies.ts';
import { type Authenticate, imageService } from './service.ts';
import { importWorkflow } from './tasks/import.ts';
import { checkInjection } from './tasks/injection.ts';
import { volumeWorkflow } from './tasks/volume-operation.ts';

export interface ImagesOptions extends CoreOptions {
  readonly authenticate: Authenticate;
  readonly policy?: PolicyRules;
}

export interface Images {
  readonly service: MountableService;
  readonly local: LocalImages;
  readonly forVolumes: ImagesForVolumes;
  /** Compares the images with the storage after a database restore. */
  compare(comparison: ImageComparison): Differences;
  /** The projects of the images whose data is this volume. */
  ownersOf(volumeId: string): Promise<(string | null)[]>;
  close(): Promise<void>;
}

export async function createImages(options: ImagesOptions): Promise<Images> {
  const core = new ImageCore(options);
  // Report an invalid setting at startup, and not at the first import.
  checkInjection(options.settings);
  declareQuotas(core);
  await core.scratch.clear();
  const converter = qemuImgConverter(core.scratch, options.settings);
  core.operations.add([importWorkflow(core), volumeWorkflow(core, converter)]);
  const policy = new Policy(imageRules).with(options.policy ?? {});
  const service = imageService(core, options.authenticate, policy);
  const sweeper = new Sweeper(core);
  await sweeper.open();
  return {
    service,
    local: localImages(core),
    forVolumes: imagesForVolumes(core, { converter, authenticate: options.authenticate, policy }),
    compare: (comparison) => compareImages(core, comparison),
    ownersOf: (volumeId) => ownersOf(core, volumeId),
    close: () => sweeper.close(),
  };
}
