import { encodeDocumentId, STORAGE_TABLE_NUMBER } from "../../../lab/systems/convex-ids";

// Ids from the Convex repository, whose checksums are valid.
test.each([
  ["kg204m40v9m1bmkthp86n486mh85s0rc", STORAGE_TABLE_NUMBER, "025080da6815d27a8d906a9106a4505c"],
  ["k570e9j5cj1t5gf0zwf3tq3vkawxhqr0", 10_009, "0726456483a2c1e0ff1e3d5c7b9ab9d8"],
])("encoding a table number and unique bytes gives the known Convex document id %s", (id, tableNumber, unique) => {
  expect(encodeDocumentId(tableNumber, Buffer.from(unique, "hex"))).toBe(id);
});
