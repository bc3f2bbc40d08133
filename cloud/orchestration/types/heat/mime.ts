/** Multipart MIME user data, as cloud-init reads it. */
import { createHash } from 'node:crypto';
import { collectConfig } from '../../deployments/address.ts';
import { textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';

export function mimePart(config: string, subtype: Value, filename?: Value): string {
  const isAscii = Buffer.byteLength(config) === config.length;
  const body = isAscii ? config : Buffer.from(config).toString('base64').replace(/.{76}/g, '$&\n');
  return [
    `Content-Type: text/${subtype || 'plain'}; charset="${isAscii ? 'us-ascii' : 'utf-8'}"`,
    'MIME-Version: 1.0',
    `Content-Transfer-Encoding: ${isAscii ? '7bit' : 'base64'}`,
    ...(filename === undefined || filename === ''
      ? []
      : [
          `Content-Disposition: attachment; filename="${textOf(filename).replace(/["\r\n]/g, '')}"`,
        ]),
    '',
    body,
  ].join('\n');
}

export function splitMultipart(message: string): string[] {
  const boundary = /boundary="?([^"\s;]+)"?/.exec(message)?.[1];
  if (boundary === undefined) return [message];
  const [, ...parts] = message.split(`--${boundary}`);
  return parts.filter((one) => !one.startsWith('--')).map((one) => one.replace(/^\n|\n$/g, ''));
}

export function mime(all: readonly string[]): string {
  // The boundary derives from the parts, so equal parts give equal text.
  const boundary = `===============${createHash('sha256').update(all.join()).digest('hex').slice(0, 32)}==`;
  return [
    `Content-Type: multipart/mixed; boundary="${boundary}"`,
    ...['MIME-Version: 1.0', ''],
    ...all.flatMap((one) => [`--${boundary}`, one]),
    `--${boundary}--`,
    '',
  ].join('\n');
}

const initFile = '/var/lib/heat-cfntools/cfn-init-data';

/** A boot hook that writes the file that the image's tools read, before anything else runs. */
const forTools = (data: ValueMap) => `#cloud-boothook
#!/bin/sh
mkdir -p ${initFile.slice(0, initFile.lastIndexOf('/'))}
umask 077
cat >${initFile} <<'END'
${JSON.stringify(data)}
END
`;

export const withAgents = (text: string): string => withInitData(text, collectConfig);

export const withInitData = (text: string, data: ValueMap): string =>
  mime([mimePart(forTools(data), 'cloud-boothook'), ...partsOf(text)]);

export function partsOf(text: string): string[] {
  if (/^content-type: *multipart\//i.test(text)) return splitMultipart(text);
  return text === '' ? [] : [mimePart(text, 'plain')];
}
