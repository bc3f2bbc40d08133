/** The image service (Glance v2). */
export type { SourceObject, SourceReader } from '#core/api';
export type {
  ContentStore,
  ImageVolumes,
  StoredContent,
  UserObjects,
} from './content/interfaces.ts';
export { type Download, download, postToAllowedHost } from './content/web-download.ts';
export { createImages, type Images } from './images.ts';
export type { LocalImage, LocalImages } from './local.ts';
export { imageMigrations } from './migrations/index.ts';
export { imageSettings } from './settings.ts';
export { checkInjection } from './tasks/injection.ts';
export { currentImageUsage } from './usage.ts';
