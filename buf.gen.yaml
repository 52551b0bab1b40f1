version: v2
plugins:
  - local: [node, node_modules/ts-proto/protoc-gen-ts_proto]
    out: src/wire/generated
    opt:
      - oneof=unions-value
      - forceLong=number
      - importSuffix=.ts
      - esModuleInterop=true
      - outputJsonMethods=false
      - outputPartialMethods=false
      - outputServices=none
      - useExactTypes=false
      - useReadonlyTypes=true
      - annotateFilesWithVersion=false
