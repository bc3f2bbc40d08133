/** Each kind of host, and how it is tested. */
export const hypervisorRows: string[][] = [
  ['QEMU', 'works', 'the driver contract and the server tour, with real guests'],
  [
    'Containers (OCI, Docker, LXC root file systems)',
    'works',
    'the driver contract and the server tour, with runc on cgroups v1; starting, limits and pausing also on cgroups v2',
  ],
  [
    'QEMU through libvirt',
    'works',
    'the driver contract and the server tour, with real guests under libvirt 9.0; not with KVM, AppArmor or udev',
  ],
  [
    'Xen through libvirt',
    'partly',
    "Debian's Xen 4.17 in QEMU, with the driver and no cloud. An HVM guest runs a boot sector. The guest image boots from its volume, sends frames, pauses and takes a volume as a PV guest with direct kernel boot, because Linux under HVM was too slow to emulate",
  ],
  [
    'ESXi through libvirt',
    'simulator only',
    "the driver contract against govmomi's vcsim, behind a proxy that completes its responses for libvirt; it has never met an ESXi host or run a guest",
  ],
  [
    'Bare metal (Redfish)',
    'works',
    'inspection, deployment, cleaning and the server tour, with an empty QEMU machine behind sushy-tools, booted by iPXE and by virtual media; not with physical hardware or UEFI',
  ],
  ['Hyper-V', 'refused', '501: there is no driver; VHDX images can be imported'],
  [
    'Any iSCSI initiator (volumes only)',
    'works',
    "libiscsi's `iscsi-test-cu`, QEMU and open-iscsi; not with ESXi or Windows. `GetLBAStatus.UnmapSingle` of libiscsi 1.19 fails: it asks for the status of one block, and expects that of another",
  ],
];
