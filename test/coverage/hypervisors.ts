/** Each kind of host, and how it is tested. */
export const hypervisorRows: string[][] = [
  ['QEMU', 'works', 'the driver contract and the server tour, with real guests'],
  [
    'Containers (OCI, Docker, LXC root file systems)',
    'works',
    'the driver contract and the server tour, with runc on cgroups v1; not yet run on cgroups v2',
  ],
  ['Hyper-V', 'refused', '501: there is no driver; VHDX images can be imported'],
  [
    'Any iSCSI initiator (volumes only)',
    'works',
    "libiscsi's read, write and unmap tests, and QEMU; not with ESXi, Windows or open-iscsi. One command of `Unmap.ZeroBlocks` fails, as it does with tgt on a plain file: the tool sends a list of length -1",
  ],
];
