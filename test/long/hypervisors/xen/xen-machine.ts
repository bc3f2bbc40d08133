/** Debian's Xen in QEMU, without a network. QEMU emulates AMD-V, so HVM guests work. */
import { join } from 'node:path';
import { build, type Plugin } from 'esbuild';

export const xenArguments = (folder: string): string[] => [
  ...'-nodefaults -display none -serial stdio -no-reboot -accel tcg -m 1536'.split(' '),
  ...['-cpu', 'Nehalem,vendor=AuthenticAMD,family=16,+svm,+npt'],
  ...['-kernel', join(folder, 'xen')],
  ...['-append', 'console=com1 dom0_mem=1024M,max:1024M spec-ctrl=no bootscrub=0 no_timer_check'],
  ...[
    '-initrd',
    `${folder}/vmlinuz console=hvc0 quiet mitigations=off cryptomgr.notests nowatchdog,${folder}/initrd`,
  ],
  ...['-virtfs', 'local,path=/usr,mount_tag=host,security_model=none,readonly=on'],
  ...['-virtfs', `local,path=${folder},mount_tag=share,security_model=none,readonly=on`],
];

/** Leaves out the parts of `common` that the driver does not use, with their native modules. */
const withoutUnused: Plugin = {
  name: 'without-unused',
  setup: ({ onResolve }) => {
    onResolve({ filter: /^\..*\.ts$/ }, ({ resolveDir, path }) => ({
      path: join(resolveDir, path),
      sideEffects: false,
    }));
    onResolve({ filter: /^@node-rs/ }, () => ({ external: true, sideEffects: false }));
  },
};

export async function bundleCheck(folder: string): Promise<void> {
  await build({
    entryPoints: [join(import.meta.dirname, './in-dom0.ts')],
    outfile: join(folder, 'in-dom0.mjs'),
    bundle: true,
    platform: 'node',
    format: 'esm',
    banner: {
      js: "const require = process.getBuiltinModule('module').createRequire(import.meta.url);",
    },
    plugins: [withoutUnused],
  });
}
