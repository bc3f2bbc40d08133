/** Moved. */
export * from '#block-gateway/volume-bytes';
