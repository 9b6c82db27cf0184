import { findSimilarName } from "../../contracts/similar-name";

test.each([
  ["replica", "replicas"],
  ["data_plane", "dataPlane"],
  ["resoruces", "resources"],
  ["NOMAD", "nomad"],
  ["kubernetes", undefined],
  ["x", undefined],
])("for the unknown field name %s, findSimilarName suggests %s", (name, suggestion) => {
  expect(findSimilarName(name, ["app", "dataPlane", "nodes", "nomad", "replicas", "resources"])).toBe(suggestion);
});
