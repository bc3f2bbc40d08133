/** The supported import methods. */
export const importMethods: readonly string[] = ['glance-direct', 'web-download', 'copy-image'];
