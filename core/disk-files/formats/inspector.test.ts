/** The files that the inspectors accept and reject, including randomly corrupted ones. */
import { describe, expect, it } from 'vitest';
import { isFailure, seededRandom } from '#common';
import { casesOf } from '#common/testing/cases';
import { ova, ovf, partitioned, qcow2, type TarMember, tar, vmdk } from '../testing/samples.ts';
import { findFormatMismatch } from './declared.ts';
import { ImageInspector } from './inspector.ts';

const limits = { virtualBytesMax: 2 ** 44 };

function inspect(file: Buffer, pieceBytes = 100_000) {
  const inspector = new ImageInspector(limits);
  for (let at = 0; at < file.length; at += pieceBytes)
    inspector.feed(file.subarray(at, at + pieceBytes));
  return inspector.finish();
}

/** The detected format, or the reason for the rejection. */
function verdict(file: Buffer, pieceBytes?: number): string {
  try {
    const { format, virtualBytes } = inspect(file, pieceBytes);
    return `${format} ${virtualBytes}`;
  } catch (error) {
    if (!isFailure(error, 'invalid')) throw error;
    return String(error.facts.reason);
  }
}

const dataFile = { type: 0x44415441, data: Buffer.from('/etc/shadow') };
const backingFormat = { type: 0xe2792aca, data: Buffer.from('raw') };

const longName = `${'disk '.repeat(30)}ü.vmdk`;

function pax(record: string, type = 'x') {
  const line = `${String(Buffer.byteLength(record) + 5).padStart(3, '0')} ${record}\n`;
  return { name: 'PaxHeaders/x', type, data: Buffer.from(line) };
}

const ovaWith = (extension: TarMember, href = 'disk.vmdk', disk: Partial<TarMember> = {}) =>
  tar([
    pax('comment=export', 'g'),
    pax('mtime=1.5'),
    { name: './machine.ovf', data: ovf({ href }) },
    extension,
    { name: 'disk.vmdk', data: vmdk(), ...disk },
  ]);

const cases: readonly (readonly [string, Buffer, string])[] = [
  ['qcow2', qcow2(), 'qcow2 1048576'],
  ['qcow2 of version 2', qcow2({ version: 2 }), 'qcow2 1048576'],
  ['qcow2 of version 4', qcow2({ version: 4 }), 'version 4 is not known'],
  ['qcow2 on /etc/passwd', qcow2({ backing: '/etc/passwd' }), 'it names a backing file'],
  ['qcow2 with a data file', qcow2({ incompatible: 4n }), 'it keeps its data in another file'],
  [
    'qcow2 that names a data file',
    qcow2({ extension: dataFile }),
    'it names an external data file',
  ],
  [
    'qcow2 with the format of a backing file',
    qcow2({ extension: backingFormat }),
    'it names the format of a backing file',
  ],
  ['qcow2 marked corrupt', qcow2({ incompatible: 2n }), 'it is marked as corrupt'],
  ['qcow2 of the future', qcow2({ incompatible: 1n << 40n }), 'it uses unknown features'],
  ['qcow2 encrypted', qcow2({ encryption: 2 }), 'it is encrypted'],
  ['qcow2 with tiny clusters', qcow2({ clusterBits: 4 }), 'clusters of 2^4 bytes are not allowed'],
  [
    'qcow2 of 16 EiB',
    qcow2({ virtualBytes: 2n ** 64n - 1n }),
    'its virtual size of 18446744073709551615 bytes exceeds the limit of 17592186044416',
  ],
  ['qcow2 of nothing', qcow2({ virtualBytes: 0n }), 'its virtual size is zero'],
  [
    'qcow2 whose table is elsewhere',
    qcow2({ firstTable: 1n << 40n }),
    'its L1 table is beyond the end of the file',
  ],
  ['qcow2 cut off', qcow2().subarray(0, 90), 'its header is truncated'],
  ['vmdk', vmdk(), 'vmdk 1048576'],
  ['vmdk that was exported', vmdk({ extents: ['RDONLY 2048 SPARSE "a.vmdk"'] }), 'vmdk 1048576'],
  ['vmdk with another first comment', vmdk().fill('x', 514, 518), 'vmdk 1048576'],
  [
    'vmdk with an extent in another file',
    vmdk({ extents: ['RW 2048 FLAT "/etc/passwd" 0'] }),
    'its extent is in another file',
  ],
  [
    'vmdk with a sparse extent elsewhere',
    vmdk({ extents: ['RW 2048 SPARSE "../../etc/passwd"'] }),
    'its extent is in another file',
  ],
  [
    'vmdk with two extents',
    vmdk({ extents: ['RW 1024 SPARSE "a.vmdk"', 'RW 1024 SPARSE "b.vmdk"'] }),
    'it has 2 extents instead of one',
  ],
  [
    'vmdk of a raw device',
    vmdk({ createType: 'fullDevice' }),
    'its createType fullDevice is not one of monolithicSparse, streamOptimized',
  ],
  [
    'vmdk with a parent',
    vmdk({ more: 'parentFileNameHint="/etc/passwd"' }),
    'it names a parent image',
  ],
  [
    'vmdk that contradicts itself',
    vmdk({ sectors: 4096n }),
    'its extent and its header have different sizes',
  ],
  [
    'vmdk as text',
    Buffer.from('# Disk DescriptorFile\ncreateType="monolithicFlat"\nRW 8 FLAT "/etc/passwd" 0\n'),
    'it is only a descriptor, and its extents are other files',
  ],
  ['ova', ova(), 'ova 1048576'],
  ['ova in GiB', ova(ovf({ capacity: '2', units: 'byte * 2^30' })), 'ova 2147483648'],
  [
    'ova that promises 16 EiB',
    ova(ovf({ capacity: '16', units: 'byte * 2^60' })),
    'its virtual size of 18446744073709551616 bytes exceeds the limit of 17592186044416',
  ],
  [
    'ova with a compressed disk',
    ova(ovf({ file: 'ovf:compression="gzip"' })),
    'its disk files are compressed',
  ],
  [
    'ova with a disk elsewhere',
    ova(ovf({ href: 'http://x/y' })),
    'its OVF descriptor refers to an external file',
  ],
  [
    'ova that leaves its folder',
    ova(ovf(), { name: '../disk.vmdk' }),
    'it has a member whose name is not allowed',
  ],
  ['ova with a link', ova(ovf(), { type: '2' }), 'it has a member that is not a regular file'],
  ['ova with a pax name', ovaWith(pax(`path=${longName}`), longName), 'ova 1048576'],
  ['ova with a pax size', ovaWith(pax('size=65536'), undefined, { bytes: 0 }), 'ova 1048576'],
  [
    "ova with GNU's long name",
    ovaWith({ name: '././@LongLink', type: 'L', data: Buffer.from(`${longName}\0`) }, longName),
    'ova 1048576',
  ],
  [
    "ova with macOS's attributes",
    ovaWith({ name: '._disk.vmdk', data: Buffer.alloc(9) }),
    'ova 1048576',
  ],
  [
    'ova whose pax name leaves',
    ovaWith(pax('path=../a')),
    'it has a member whose name is not allowed',
  ],
  ['ova with a size for all', ovaWith(pax('size=1', 'g')), 'a tar header is damaged'],
  [
    'ova with a bad pax record',
    ovaWith({ ...pax(''), data: Buffer.from('0 a=b\n') }),
    'a tar header is damaged',
  ],
  [
    'ova with a sparse disk',
    ovaWith(pax('GNU.sparse.major=1')),
    'it has a sparse member. Pack it again without --sparse',
  ],
  ['ova cut off', ova().subarray(0, 3_000), 'the archive is truncated'],
  [
    'ova whose disk is longer than the file',
    ova(ovf(), { bytes: 2 ** 32 }),
    'the archive is truncated',
  ],
  [
    'ova with a stranger in it',
    tar([
      { name: 'm.ovf', data: ovf() },
      { name: 'disk.vmdk', data: vmdk() },
      { name: 'payload.bin', data: Buffer.from('x') },
    ]),
    'its OVF descriptor does not list the member payload.bin',
  ],
  [
    'ova with a billion laughs',
    ova(ovf({ head: '<!DOCTYPE x [<!ENTITY a "aaaa">]>' })),
    'its OVF descriptor defines XML entities',
  ],
  ['ovf', ovf(), 'ovf 1048576'],
  [
    'LUKS',
    Buffer.concat([Buffer.from('LUKS\xba\xbe', 'latin1'), Buffer.alloc(4096)]),
    'encrypted images are not supported',
  ],
  ['QED', Buffer.from('QED\0 and more'), 'QED images are not supported'],
  ['a tar of anything', tar([{ name: 'notes.txt', data: Buffer.from('x') }]), 'raw 2048'],
  ['nothing', Buffer.alloc(0), 'raw 0'],
  ['text', Buffer.from('hello'), 'raw 5'],
];

describe('an image file', () => {
  for (const [what, file, expected] of cases) {
    it(`${what}: ${expected}`, () => {
      expect(verdict(file)).toBe(expected);
      // The chunk size makes no difference.
      expect(verdict(file, 511)).toBe(expected);
      expect(verdict(file, 37_001)).toBe(expected);
    });
  }

  it.each([
    ['mbr', 512],
    ['gpt', 512],
    ['gpt', 4096],
  ] as const)('with %s in blocks of %i must hold its last partition', (table, blockBytes) => {
    expect(verdict(partitioned(table, 131_072, blockBytes), 511)).toBe('raw 131072');
    expect(verdict(partitioned(table, 131_071, blockBytes), 511)).toContain('truncate -s 131072 ');
  });

  it('that ends within its GPT needs the whole disk', () => {
    expect(verdict(partitioned('gpt', 2_048))).toContain('partition table needs 1048576');
  });

  it.each([
    ['a Linux kernel', 514, 'HdrS'],
    ['the boot sector of a file system', 462, 'Press any key'],
  ])('that is %s has no partition table', (_, at, text) => {
    const file = partitioned('mbr', 4_096);
    file.write(text, at);
    expect(verdict(file)).toBe('raw 4096');
  });

  it('that matches two formats is rejected', () => {
    const both = qcow2();
    both.write('CD001', 32_769);
    expect(verdict(both)).toBe('it has the signatures of both qcow2 and iso');
  });

  it('is accepted or rejected cleanly, however it is corrupted', () => {
    const random = seededRandom(7);
    for (const sample of [
      qcow2(),
      vmdk(),
      ova(),
      ovf(),
      ovaWith(pax('a=b')),
      partitioned('gpt', 131_072),
    ]) {
      for (let round = 0; round < casesOf({ usual: 100, all: 400 }); round++) {
        const bent = Buffer.from(sample);
        for (let change = 0; change <= random.below(6); change++)
          bent[random.below(Math.min(bent.length, 4_096))] = random.below(256);
        const cut = bent.subarray(
          0,
          random.below(4) === 0 ? random.below(bent.length) : bent.length,
        );
        expect(verdict(cut, 1 + random.below(9_000))).toMatch(/\w/);
      }
    }
  });
});

describe('the declared format', () => {
  const found = { format: 'qcow2', virtualBytes: 1 } as const;
  it('must match the detected one', () => {
    const bare = { containerFormat: 'bare' };
    expect(findFormatMismatch({ ...bare, diskFormat: 'qcow2' }, found)).toBeUndefined();
    expect(findFormatMismatch({ ...bare, diskFormat: 'raw' }, found)).toContain(
      'its content is qcow2',
    );
    expect(
      findFormatMismatch({ ...bare, diskFormat: 'ami' }, { ...found, format: 'raw' }),
    ).toBeUndefined();
    expect(
      findFormatMismatch(
        { diskFormat: 'vmdk', containerFormat: 'ova' },
        { ...found, format: 'ova' },
      ),
    ).toBeUndefined();
    expect(findFormatMismatch({ diskFormat: 'vmdk', containerFormat: 'ova' }, found)).toContain(
      'an OVA',
    );
    expect(
      findFormatMismatch({ diskFormat: 'raw', containerFormat: 'docker' }, found),
    ).toBeUndefined();
  });
});
