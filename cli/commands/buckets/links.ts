/** `pileus bucket end-links` and `allow-v2-links`. */
import type { Command } from 'commander';
import { call } from '#server/operator/client';
import { cloudCommand, folderOf, print } from '../options.ts';
import { type BucketInput, byName, commandOn, withInput } from './naming.ts';

export const linkCommands = (): Command[] => [
  byName(
    cloudCommand(
      'end-links',
      "end all of a bucket's share links, presigned URLs, temporary URLs and forms",
    ),
  ).action(withInput(endLinks)),
  byName(
    cloudCommand(
      'allow-v2-links',
      'after end-links, accept presigned URLs of Signature Version 2 again, also former ones that have not expired',
    ),
  ).action(withInput(allowV2Links)),
];

async function endLinks(input: BucketInput): Promise<void> {
  const { bucket: container, project } = input;
  const { level } = await call(folderOf(input), 'bucket-links-end', { container, project });
  const lines = [
    `Ended the links to bucket ${container}.`,
    "New presigned URLs need Signature Version 4 (in boto3, signature_version='s3v4') or a new IAM access key.",
    `Once the former links have expired, accept Version 2 again with: ${commandOn(input, 'allow-v2-links')}`,
    'New temporary URLs need a new Temp-URL-Key.',
    ...(level === 'off' ? [] : ['The bucket is not private: see `pileus bucket show`.']),
  ];
  print(input.json ? { name: container, public: level } : lines.join('\n'));
}

async function allowV2Links(input: BucketInput): Promise<void> {
  const { bucket: container, project } = input;
  const { level } = await call(folderOf(input), 'bucket-v2-links-allow', { container, project });
  const text = `Bucket ${container} accepts presigned URLs of Signature Version 2, also former ones that have not expired.`;
  print(input.json ? { name: container, public: level } : text);
}
