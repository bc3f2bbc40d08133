/** The pages of the tutorial and the recipes that boot guests, with what each must print. */
export const serverPages = {
  'tutorial/servers': /^desk +SHUTOFF.*^Water the plants$.*^Deleted server desk/ms,
  'recipes/tenant': /dashboard at http.*^project +lab$.*^\/dev\/vdb .* \/mnt\/vdb$/ms,
  'recipes/server-rollback': /^Version 1$/m,
  'recipes/image': /^image +debian-13$.*^Linux$/ms,
};
