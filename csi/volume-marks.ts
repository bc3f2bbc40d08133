/** What the driver records about the formatting of a volume. */

/** In a volume's metadata once a node has staged it. From then on it is never formatted. */
export const usedKey = 'pileus:csi-used';
/**
 * In a volume's metadata: the volume was empty when a node began to format it. The key marks the
 * volume's snapshots too. The value is the ID of that node's export.
 */
export const formattingKey = 'pileus:csi-formatting';
export const formattingSnapshotName = 'before-formatting';
