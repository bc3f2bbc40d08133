/** Gateway settings that vary by seed, and are small so that few writes reach every path. */
import { type BlockGatewaySettings, blockGatewaySettings } from '#block-gateway';
import { defaultsOf, type Random } from '#common';

const kib = 1024;

export function settingsOf(random: Random): BlockGatewaySettings {
  const one = <T>(...choices: readonly [T, ...T[]]): T =>
    choices[random.below(choices.length)] ?? choices[0];
  const segmentBytes = one(32, 64) * kib;
  return {
    ...defaultsOf(blockGatewaySettings),
    segmentBytes,
    segmentBuffersMax: one(8, 24),
    segmentBuffersKept: 4,
    volumeSegmentsMax: one(4, 12),
    cacheBytes: one(256, 1024) * kib,
    readAheadBytes: one(64, 256) * kib,
    bootSetBytes: one(0, 1024 * kib),
    checkpointSegments: one(3, 8),
    instantMs: one(1, 100),
    idleSealMs: one(300, 2000),
    writeBackMs: one(1000, 10_000),
    retryMsMax: 2000,
    idleCloseMs: one(500, 10_000),
    reclaimRestRatio: one(0, 1),
    reclaimLiveShare: one(0.5, 0.9),
    reclaimDeadShare: one(0, 0.18, 0.4),
    closeTimeoutMs: one(30_000, 1000, 100),
    nbdMultiConn: one(false, false, true),
  };
}
