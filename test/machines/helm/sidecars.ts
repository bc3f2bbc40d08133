/** Kubernetes' CSI sidecars, built from their Go modules and imported under the chart's names. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { installOnce } from '#common/testing/program-cache';
import { runOk } from '../../support/cloud.ts';
import type { kubernetesNode } from './kubernetes-node.ts';
import { csiChart } from './release.ts';

const { sidecars } = parse(fs.readFileSync(join(csiChart, 'values.yaml'), 'utf8'));

/** `go install` refuses a module with `replace` directives. The snapshotter's names a folder. */
const build = `export CGO_ENABLED=0 GOGC=400 GOFLAGS=-mod=mod && cd "$1" && rm -rf source &&
  folder() { go mod download -json "$1" | jq -r .Dir; } &&
  cp -r "$(folder "$0")" source && chmod -R u+w source && cd source &&
  case $0 in *snapshotter*) cp -r "$(folder "\${0%/v8@*}/client/v8@v8.6.0")" client &&
    chmod -R u+w client && cp -r client/config/crd .. ;; esac &&
  go build -gcflags="all=-N -l -dwarf=false" -ldflags=-s -o .. \\
    $(ls -d ./cmd/csi-* ./cmd/snapshot-controller 2>/dev/null) && rm -rf "$1/source"`;

/** Returns the folder of its programs. */
export function buildSidecar(name: string): Promise<string> {
  const tag = sidecars[name].split(':')[1];
  return installOnce(
    `github.com/kubernetes-csi/external-${name}/${tag.split('.')[0]}@${tag}`,
    build,
  );
}

export async function importSidecars(node: ReturnType<typeof kubernetesNode>): Promise<void> {
  const images = 'ctr --namespace k8s.io images';
  for (const name of Object.keys(sidecars)) {
    const program = join(await buildSidecar(name), `csi-${name}`);
    const [repository, tag] = sidecars[name].split(':');
    const script = `umoci init --layout ${name}; umoci new --image ${name}:${tag}
      umoci insert --image ${name}:${tag} ${program} /sidecar
      umoci config --image ${name}:${tag} --config.entrypoint /sidecar`;
    await runOk('sh', ['-ec', script], { cwd: node.folder });
    const archive = `tar -cC ${join(node.folder, name)} .`;
    await node.must('sh', '-c', `${archive} | ${images} import --base-name ${repository} -`);
  }
}
