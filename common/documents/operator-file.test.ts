import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { dataFolder } from '#membership/folder/data-folder';
import { readPolicies } from '#server/control-plane/policy-file';
import { readSettings } from '#server/settings';
import { withCode } from '../testing/failures.ts';
import { readOperatorFile } from './operator-file.ts';

const folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'pileus-typed-')));
afterAll(() => fs.rmSync(folder.root, { recursive: true }));

const text = '# für uns\ncloud:\n  devices: 7\n';
function settings(content: Buffer | string): number {
  fs.writeFileSync(folder.path('settings.yaml'), content);
  return readSettings(folder).cloud.devices;
}

test('settings are read with any line endings and with a byte order mark', () => {
  expect(settings(text)).toBe(7);
  expect(settings(text.replaceAll('\n', '\r\n'))).toBe(7);
  expect(settings(text.replaceAll('\n', '\r'))).toBe(7);
  expect(settings(`\ufeff${text}`)).toBe(7);
  expect(settings(Buffer.from(`\ufeff${text}`, 'utf16le'))).toBe(7);
});

test('a file that is not UTF-8 or is too large is refused by name', () => {
  expect(() => settings(Buffer.from(text, 'latin1'))).toThrow(
    withCode('unreadable-text', 'settings.yaml is not UTF-8'),
  );
  expect(() => settings(Buffer.alloc(2 ** 21, '#'))).toThrow(
    withCode('unreadable-text', 'is larger than 1 MiB'),
  );
  expect(() => settings('cloud: {}\n---\ns3: {}\n')).toThrow(
    withCode('bad-settings', 'holds several documents'),
  );
  const policy = folder.path('policy.yaml');
  fs.writeFileSync(policy, Buffer.from('identity:\n  "x": "role:prüfer"\n', 'latin1'));
  expect(() => readPolicies(policy)).toThrow(
    withCode('unreadable-text', 'policy.yaml is not UTF-8'),
  );
});

test('the error names characters that copy and paste left in the file', () => {
  expect(() => settings(`\`\`\`yaml\n${text}\`\`\`\n`)).toThrow(
    withCode('bad-settings', 'line 1 is a Markdown code fence'),
  );
  expect(() => settings(text.replace('  ', '\u00a0\u00a0'))).toThrow(
    withCode('bad-settings', 'line 3 has a no-break space'),
  );
  expect(() => settings(text.replace(': 7', ':\u00a07'))).toThrow(
    withCode('bad-settings', 'line 3 has a no-break space'),
  );
  expect(() => settings(text.replace('  ', '\t'))).toThrow(
    withCode('bad-settings', 'line 3 is indented with a tab'),
  );
});

test('the error for a missing file or a folder names the path', () => {
  expect(() => readOperatorFile(folder.path('policy.yaml').replace('policy', 'none'))).toThrow(
    withCode('file-unreadable', 'none.yaml does not exist'),
  );
  expect(() => readOperatorFile(folder.root)).toThrow(withCode('file-unreadable', 'is a folder'));
});

test('an invalid address range is refused with the name of its setting', () => {
  const range = (text: string) => settings(`network: { externalRange: ${text} }`);
  for (const wrong of ['999.1.1.1/99', '10.0.0/24', '10.0.0.0/31', '10.0.0.0.0/24', '1.2.3./24'])
    expect(() => range(wrong)).toThrow(
      withCode('bad-settings', 'network.externalRange: expected an IPv4 network'),
    );
  for (const right of ['10.0.0.0/8', '255.250.249.0/30', '192.168.100.0/24']) range(right);
});
