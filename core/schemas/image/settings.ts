/** Settings of the image service. */

import { declareSettings, type SettingsOf } from '#common';
import { fieldsOf, hosts, lenient, listOf, matching } from '#common/setting-parsers';

const MiB = 1024 * 1024;

function parseProperty(text: string): readonly [name: string, value: string] {
  const [name = '', value = ''] = fieldsOf(text, /^([^=]{1,255}?)\s*=\s*(.*)$/s, 'name=value');
  return [name, value];
}

export const imageSettings = declareSettings({
  imageBytesMax: {
    type: 'integer',
    default: 1024 * 1024 * MiB,
    min: 1,
    max: 8 * 1024 * 1024 * MiB,
    about: 'Maximum size of an image upload.',
  },
  virtualBytesMax: {
    type: 'integer',
    default: 16 * 1024 * 1024 * MiB,
    min: 1,
    max: Number.MAX_SAFE_INTEGER,
    about: 'Maximum virtual disk size of an image.',
  },
  formatMatch: {
    type: 'switch',
    default: true,
    about: 'Rejects image data whose format differs from the `disk_format` of the image.',
  },
  limitDefault: {
    type: 'integer',
    default: 25,
    min: 1,
    max: 10_000,
    about: 'Default page size of image listings.',
  },
  limitMax: {
    type: 'integer',
    default: 1_000,
    min: 1,
    max: 10_000,
    about: 'Maximum page size of image listings.',
  },
  propertiesMax: {
    type: 'integer',
    default: 128,
    min: 0,
    max: 10_000,
    about: 'Maximum number of properties per image.',
  },
  tagsMax: {
    type: 'integer',
    default: 128,
    min: 0,
    max: 10_000,
    about: 'Maximum number of tags per image.',
  },
  membersMax: {
    type: 'integer',
    default: 128,
    min: 0,
    max: 100_000,
    about: 'Maximum number of members per shared image.',
  },
  projectBytesMax: {
    type: 'integer',
    default: 0,
    min: 0,
    max: Number.MAX_SAFE_INTEGER,
    about:
      'Default quota: total size of a project’s images, with their converted or unpacked disks (`image_size_total`); 0 means unlimited.',
  },
  projectStagedBytesMax: {
    type: 'integer',
    default: 0,
    min: 0,
    max: Number.MAX_SAFE_INTEGER,
    about:
      'Default quota: total size of a project’s staged data (`image_stage_total`); 0 means the same as `projectBytesMax`.',
  },
  projectImagesMax: {
    type: 'integer',
    default: 10_000,
    min: 0,
    max: Number.MAX_SAFE_INTEGER,
    about: 'Default quota: images per project (`image_count_total`); 0 means unlimited.',
  },
  projectUploadsMax: {
    type: 'integer',
    default: 16,
    min: 0,
    max: 10_000,
    about:
      'Default quota: concurrent uploads per project (`image_count_uploading`); 0 means unlimited.',
  },
  transferLeaseMs: {
    type: 'integer',
    default: 30_000,
    min: 1_000,
    max: 3_600_000,
    about:
      'Lease of an upload or import. The transfer is aborted if its process does not renew the lease.',
  },
  uploadIdleMs: {
    type: 'integer',
    default: 60_000,
    min: 1_000,
    max: 3_600_000,
    about: 'Idle timeout of an image upload.',
  },
  sweepMs: {
    type: 'integer',
    default: 5_000,
    min: 100,
    max: 3_600_000,
    about: 'Interval at which aborted transfers and unused image data are deleted.',
  },
  taskLifetimeS: {
    type: 'integer',
    default: 172_800,
    min: 60,
    max: 31_536_000,
    about: 'How long finished image tasks are kept.',
  },
  webDownloadHosts: {
    type: 'text',
    default: '',
    parse: hosts,
    about:
      'Hosts that `web-download` may reach even when their addresses are private or local (comma-separated); `*` is any.',
  },
  webDownloadPorts: {
    type: 'text',
    default: '80,443',
    parse: listOf(lenient(matching(/^(\*|[1-9]\d{0,4})$/, 'a port, or *'))),
    about: 'Ports that `web-download` may reach (comma-separated); `*` is any.',
  },
  webDownloadTimeoutMs: {
    type: 'integer',
    default: 3_600_000,
    min: 1_000,
    max: 86_400_000,
    about: 'Timeout of a `web-download` import.',
  },
  registries: {
    type: 'text',
    default: '',
    parse: listOf(lenient(matching(/^(http:\/\/)?[^/]+$/, 'HOST, HOST:PORT or http://HOST:PORT'))),
    about:
      'Container registries that users may import from, such as `docker.io,quay.io`. `http://HOST:PORT` allows one without TLS.',
  },
  containerBytesMax: {
    type: 'integer',
    default: 16 * 1024 * MiB,
    min: 16 * MiB,
    max: 1024 * 1024 * MiB,
    about:
      'Scratch space for unpacking one container image. It holds both the layers and the files.',
  },
  decompress: {
    type: 'switch',
    default: false,
    about:
      'Decompresses gzip, xz and zstd data on import, unless the `container_format` is `compressed`.',
  },
  injectProperties: {
    type: 'text',
    default: '',
    parse: listOf(parseProperty, /,/),
    about: 'Properties added to every imported image, as `name=value,name=value`.',
  },
  injectExemptRoles: {
    type: 'text',
    default: 'admin',
    parse: listOf((role) => role, /,/),
    about: 'Roles whose imports are exempt from `injectProperties` (comma-separated).',
  },
  guest: {
    type: 'switch',
    default: true,
    about:
      '`pileus up` builds the small guest image from Debian packages once and registers it as `pileus-guest`.',
  },
  volumes: {
    type: 'switch',
    default: true,
    about:
      'Converts each disk image to a read-only volume, from which servers and volumes are cloned.',
  },
  convertTimeoutMs: {
    type: 'integer',
    default: 1_800_000,
    min: 1_000,
    max: 86_400_000,
    about: 'Timeout of one `qemu-img` conversion.',
  },
  convertMemoryBytesMax: {
    type: 'integer',
    default: 4096 * MiB,
    min: 64 * MiB,
    max: 64 * 1024 * MiB,
    about:
      'Address space limit of `qemu-img`. It must exceed the memory in use, because each thread reserves address space.',
  },
  convertBytesMax: {
    type: 'integer',
    default: 64 * 1024 * MiB,
    min: MiB,
    max: 16 * 1024 * 1024 * MiB,
    about: 'Maximum size of a file that `qemu-img` writes during a conversion.',
  },
});

export type ImageSettings = SettingsOf<typeof imageSettings>;
