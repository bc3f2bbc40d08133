/** Installs third-party programs for release tests, where Debian has no recent version. */
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { cache, installOnce } from '#common/testing/program-cache';
import { run, runOk } from './cloud.ts';

/** `run` drops these, and installers need them. */
export const proxyVariables = Object.fromEntries(
  Object.entries(process.env).flatMap(([name, value = '']) =>
    /_proxy$/i.test(name) ? [[name, value]] : [],
  ),
);

export interface Packages {
  /** From conda-forge. */
  readonly conda: readonly string[];
  /** From PyPI; `conda` must then include `python` and `pip`. */
  readonly pip?: readonly string[];
}

/** Installs the packages on first use. Returns their prefix; the programs are in its `bin`. */
export async function installPrograms({ conda, pip = [] }: Packages): Promise<string> {
  const prefix = join(cache, hash('sha256', JSON.stringify([conda, pip])).slice(0, 12));
  if (fs.existsSync(join(prefix, 'complete'))) return prefix;
  if ((await run('sh', ['-c', 'command -v micromamba'])).code !== 0)
    throw new Error(`Cannot install ${conda.join(', ')}: install micromamba and put it on PATH`);
  fs.mkdirSync(cache, { recursive: true });
  const env = {
    ...proxyVariables,
    INTO: prefix,
    FROM_CONDA: conda.join(' '),
    FROM_PYPI: pip.join(' '),
  };
  await runOk('flock', [`${prefix}.lock`, 'sh', '-efc', installScript], {
    env,
    timeoutMs: 850_000,
  });
  return prefix;
}

const installScript = `
  [ ! -e "$INTO/complete" ] || exit 0
  rm -rf "$INTO"
  micromamba create --yes --quiet --prefix "$INTO" --override-channels -c conda-forge $FROM_CONDA
  [ -z "$FROM_PYPI" ] || "$INTO/bin/python" -m pip install --quiet --no-compile $FROM_PYPI
  touch "$INTO/complete"`;

/** `name` is `PACKAGE@VERSION`. Needs Go, and returns the program's path. */
export async function installGoProgram(name: string): Promise<string> {
  const folder = await installOnce(
    name,
    'CGO_ENABLED=0 GOBIN="$1" go install -gcflags="all=-N -l -dwarf=false" "$0"',
  );
  return join(folder, name.replaceAll(/.*\/|@.*/g, ''));
}

const providerSources = {
  aws: 'hashicorp/aws',
  openstack: 'terraform-provider-openstack/openstack',
} as const;

export interface OpenTofu {
  readonly program: string;
  /** Makes `tofu init` take the installed provider and contact no registry. */
  readonly env: Record<string, string>;
}

/** Installs OpenTofu with one provider. Its configuration and mirror go into `folder`. */
export async function installOpenTofu(
  provider: keyof typeof providerSources,
  folder: string,
  /** A version to build from source, where conda-forge's is too old. */
  release?: string,
): Promise<OpenTofu> {
  const name = `terraform-provider-${provider}`;
  const prefix = await installPrograms({ conda: ['opentofu', name] });
  const { version, binary } =
    release === undefined ? packagedProvider(prefix, name) : await buildProvider(provider, release);
  const mirror = join(folder, 'provider-mirror');
  const platform = `linux_${process.arch === 'x64' ? 'amd64' : process.arch}`;
  const target = join(
    mirror,
    'registry.opentofu.org',
    providerSources[provider],
    version,
    platform,
  );
  fs.mkdirSync(target, { recursive: true });
  fs.symlinkSync(binary, join(target, `${name}_v${version}`));
  const configuration = join(folder, 'tofurc');
  fs.writeFileSync(
    configuration,
    `provider_installation {\n  filesystem_mirror { path = "${mirror}" }\n}\n`,
  );
  return {
    program: join(prefix, 'bin/tofu'),
    env: { TF_CLI_CONFIG_FILE: configuration, TF_IN_AUTOMATION: '1', TF_INPUT: '0' },
  };
}

function packagedProvider(prefix: string, name: string) {
  const [record = ''] = fs.globSync(join(prefix, 'conda-meta', `${name}-*.json`));
  const { version, files }: { version: string; files: string[] } = JSON.parse(
    fs.readFileSync(record, 'utf8'),
  );
  const binary = files.find((file) => file.split('/').at(-1)?.startsWith(name));
  if (binary === undefined) throw new Error(`The package ${name} in ${prefix} has no provider`);
  return { version, binary: join(prefix, binary) };
}

async function buildProvider(provider: keyof typeof providerSources, version: string) {
  const name = `terraform-provider-${provider}`;
  const GOBIN = join(cache, `${name}-${version}`);
  const binary = join(GOBIN, name);
  if (fs.existsSync(binary)) return { version, binary };
  const hasGo = (await run('sh', ['-c', 'command -v go'])).code === 0;
  const go = hasGo ? 'go' : join(await installPrograms({ conda: ['go'] }), 'bin/go');
  const module = `github.com/${dirname(providerSources[provider])}/${name}/v${Number.parseInt(version, 10)}@v${version}`;
  // Without optimization it compiles faster.
  await runOk(go, ['install', '-gcflags=all=-N -l -dwarf=false', '-ldflags=-s', module], {
    env: { ...proxyVariables, GOBIN, CGO_ENABLED: '0', GOGC: '400' },
    timeoutMs: 850_000,
  });
  return { version, binary };
}

/** Unpacks a Debian package into `folder`. Installing it would start a system service. */
export async function unpackDebianPackage(name: string, folder: string): Promise<void> {
  const script = 'apt-get download "$0" && dpkg-deb --extract "$0"_*.deb .';
  await runOk('sh', ['-c', script, name], { cwd: folder, env: proxyVariables });
}
