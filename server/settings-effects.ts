/** Finds settings that are valid and have no effect, because what they configure is off. */
import { type ExaminedSettings, examineSettings } from '#common/settings';
import type { ServiceSet } from '#membership/endpoints';
import { type Settings, settingsSections, writtenAt } from './settings.ts';

interface Condition {
  readonly keys: RegExp;
  readonly needs: string;
  isMet(settings: Settings, only: ServiceSet | undefined): boolean;
}

const ofStage = (keys: RegExp, stage: Settings['swift']['pipeline'][number]): Condition => ({
  keys,
  needs: `the stage ${stage} in swift.pipeline`,
  isMet: ({ swift }) => swift.pipeline.includes(stage),
});

const conditions: readonly Condition[] = [
  {
    keys: /^(compute|network|balancer|baremetal|orchestration|alarm)\./,
    needs: 'all services, and this cloud runs with --only storage',
    isMet: (_, only) => only !== 'storage',
  },
  { keys: /^api\.(certificateFile|keyFile|acme)/, needs: 'api.tls', isMet: ({ api }) => api.tls },
  {
    keys: /^api\.acme/,
    needs: 'api.acmeDirectory, and no api.certificateFile',
    isMet: ({ api }) => api.acmeDirectory !== '' && api.certificateFile === '',
  },
  {
    keys: /^api\.keyFile$/,
    needs: 'api.certificateFile',
    isMet: ({ api }) => api.certificateFile !== '',
  },
  {
    keys: /^api\.(dashboardPort|publicDashboardUrl)$/,
    needs: 'api.dashboard',
    isMet: ({ api }) => api.dashboard,
  },
  { keys: /^api\.sftpPort$/, needs: 'api.sftp', isMet: ({ api }) => api.sftp },
  {
    keys: /^cloud\.peerSecretFile$/,
    needs: 'cloud.peers',
    isMet: ({ cloud }) => cloud.peers.length > 0,
  },
  {
    keys: /^compute\.cpuModels$/,
    needs: 'compute.cpuMode custom',
    isMet: ({ compute }) => compute.cpuMode === 'custom',
  },
  {
    keys: /^compute\.(libvirt|esx)/,
    needs: 'libvirt in compute.drivers',
    isMet: ({ compute }) => [compute.hypervisor, ...compute.drivers].includes('libvirt'),
  },
  {
    keys: /^metering\.remoteWrite/,
    needs: 'metering.remoteWriteUrl',
    isMet: ({ metering }) => metering.remoteWriteUrl !== '',
  },
  ofStage(/^swift\.name(Forbidden|BytesMax)/, 'name-check'),
  ofStage(/^swift\.readOnly/, 'read-only'),
  ofStage(/^swift\.(\w+Rates|rate|accountRateMax)/, 'ratelimit'),
  ofStage(/^swift\.cors/, 'cors'),
  ofStage(/^swift\.tempUrl/, 'tempurl'),
  ofStage(/^swift\.sync/, 'container-sync'),
];

/**
 * A warning for each of `keys`, by default all, that differs from its default and has no effect.
 */
export function withoutEffect(
  { settings, written }: Pick<ExaminedSettings<typeof settingsSections>, 'settings' | 'written'>,
  keys = Object.entries(written).flatMap(([section, all]) =>
    Object.keys(all).map((name) => `${section}.${name}`),
  ),
  only?: ServiceSet,
): string[] {
  const defaults = examineSettings(settingsSections, {}).written;
  return keys
    .filter((key) => writtenAt(written, key) !== writtenAt(defaults, key))
    .flatMap((key) => {
      const unmet = conditions.find((one) => one.keys.test(key) && !one.isMet(settings, only));
      return unmet === undefined ? [] : `${key} has no effect: it needs ${unmet.needs}.`;
    });
}
