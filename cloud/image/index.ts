/** The image service (Glance v2). */
export type { SourceObject, SourceReader } from '#cloud/api';
export type { ImageCaller } from './caller.ts';
export type {
  ContentStore,
  ImageVolumes,
  NewImageVolume,
  StoredContent,
  UserObjects,
} from './content/interfaces.ts';
export { type Download, download, postToAllowedHost } from './content/web-download.ts';
export { createImages, type Images, type ImagesOptions } from './images.ts';
export type { ImageVolume, LocalImage, LocalImages, NewLocalImage } from './local.ts';
export { imageMigrations } from './migrations/index.ts';
export { type ImageSettings, imageSettings } from './settings.ts';
export { currentImageUsage } from './usage.ts';
