/** The system field with an object's owner, if that is not the container's account. */
export const ownerField = 'owner';
