/**
 * `npm run pictures` renews the pictures of the README and the manual.
 * `npm run pictures -- FOLDER [VIEW…]` draws every page in the views of `sheets.ts`, for review.
 */
import { TestCloud } from '../../support/cloud.ts';
import { takePictures } from './sheets.ts';

const [, , folder, ...views] = process.argv;

const settings = 'image: { guest: false }\ncompute: { hypervisor: fake, hosts: 2 }\n';
const cloud = await TestCloud.start('pictures', settings);
try {
  await takePictures(cloud, folder, views);
} finally {
  await cloud.remove();
}
