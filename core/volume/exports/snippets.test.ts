/** The real programs get these snippets in `test/long/guides/kvm-hosts.test.ts`. */
import { execFileSync } from 'node:child_process';
import { XMLParser } from 'fast-xml-parser';
import { expect, test } from 'vitest';
import { warningOf } from './listeners.ts';
import { iscsiSnippets, nbdSnippets } from './snippets.ts';

const volumeId = '01234567-89ab-4def-8123-456789abcdef';
const disk = { volumeId, readOnly: false, host: 'fd00::1', port: 8088 };
const odd = `a'b "<c>" & $HOME,\nd`;

const parseXml = (text = '') =>
  new XMLParser({ ignoreAttributes: false, attributeNamePrefix: '', htmlEntities: true }).parse(
    text,
  );

/** The arguments that a shell passes to `program`, for all its commands together. */
const argumentsOf = (program: string, script = ''): string[] =>
  execFileSync('bash', [
    '-c',
    `${program}() { printf '%s\\0' "$@"; }; modprobe() { :; }\n${script}`,
  ])
    .toString()
    .split('\0');

test('an NBD disk reconnects, discards and has the serial that a server would see', () => {
  const snippets = nbdSnippets({ ...disk, exportName: 'secret', readOnly: true });
  expect(parseXml(snippets.libvirt).disk).toMatchObject({
    driver: { discard: 'unmap', error_policy: 'stop' },
    source: { name: 'secret', host: { name: 'fd00::1' }, reconnect: { delay: '3600' } },
    serial: '01234567-89ab-4def-8',
    readonly: '',
  });
  for (const text of [snippets.qemu, snippets.libvirt_commandline])
    expect(text).toMatch(/reconnect-delay=3600.*discard=unmap,read-only=on/);
  expect(snippets.nbd_client).toContain('-readonly');
  expect(Object.keys(snippets).join()).not.toContain('setup');
});

test('with TLS, QEMU gets the key, and the other clients the CA and the name for TLS', () => {
  const tls = { pskIdentity: 'who', pskKey: 'c0ffee', exportName: 'tls-name', authority: 'PEM\n' };
  const snippets = nbdSnippets({ ...disk, exportName: volumeId, tls });
  expect(snippets.qemu_setup).toContain('who:c0ffee');
  expect(snippets.qemu).toMatch(/tls-creds-psk.*username=who .*tls-creds=/);
  expect(snippets.libvirt).toContain("name='tls-name' tls='yes'");
  expect(snippets.libvirt_commandline).toMatch(/tls-creds-x509.*export=tls-name/s);
  expect(snippets.libvirt_setup).toContain('\nPEM\n');
  expect(snippets.nbd_client).toMatch(/\nPEM\n.*-name tls-name -enable-tls/s);
});

test('any text stays text in XML, in shell commands and in QEMU options', () => {
  const nbd = nbdSnippets({ ...disk, exportName: odd });
  expect(parseXml(nbd.libvirt).disk.source.name).toBe(odd);
  expect(argumentsOf('nbd-client', nbd.nbd_client)).toContain(odd);
  const [, blockdev] = argumentsOf('qemu', `qemu ${nbd.qemu}`);
  expect(blockdev).toContain(`export=${odd.replace(',', ',,')},`);
  expect(parseXml(nbd.libvirt_commandline)['qemu:commandline']['qemu:arg'][1].value).toBe(blockdev);
  const target = { portal: '[fd00::1]:8097', target: odd, lun: 1, username: odd, password: odd };
  const iscsi = iscsiSnippets({ ...disk, ...target });
  expect(parseXml(iscsi.libvirt).disk.source.auth.username).toBe(odd);
  expect(argumentsOf('iscsiadm', iscsi.iscsiadm).filter((one) => one === odd)).toHaveLength(7);
});

test('a warning names the remedy, and a shared address needs none', () => {
  const listeners = { nbdTls: 'mutual', apiTls: false, authority: () => '' } as const;
  expect(warningOf({ ...listeners, reach: 'public' }, 'iscsi')).toEqual({});
  expect(warningOf({ ...listeners, reach: 'member' }, 'nbd').warning).toMatch(
    /pileus address set.*client certificate/,
  );
});
