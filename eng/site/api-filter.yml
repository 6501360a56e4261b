# Of KvStore.Grpc, users of the client need only its errors. The first rule that matches decides.
apiRules:
  - include: {uidRegex: '^KvStore\.Grpc\.(GrpcException|GrpcStatus|StatusCode)\b'}
  - exclude: {uidRegex: '^KvStore\.Grpc\.'}
  - exclude: {uidRegex: '^System\.(Object|ValueType)\.'}
