-- The configs of a gateway and two services, in the style of `mysqldump --no-create-info`.
/*!50503 SET NAMES utf8mb4 */;

LOCK TABLES `config_info` WRITE;
INSERT INTO `config_info` VALUES
(1,'common.yaml','DEFAULT_GROUP','# 公共配置\nsalutation: Hello\n','c19768ef1eedd0142fabd7a1d1fbc1b7','2026-01-05 09:00:00','2026-01-05 09:00:00','nacos','127.0.0.1','','dev',NULL,NULL,NULL,'yaml',NULL,''),
(2,'gateway.yaml','DEFAULT_GROUP','spring.cloud.gateway.server.webflux.routes:\n  - id: orders\n    uri: lb://orders\n    predicates: [Path=/orders/**]\n    filters: [StripPrefix=1]\n  - id: stock\n    uri: lb://stock\n    predicates: [Path=/stock/**]\n    filters: [StripPrefix=1]\n','473c1cf20ce42de7fee16816450db31f','2026-01-05 09:00:00','2026-01-05 09:00:00','nacos','127.0.0.1','','dev',NULL,NULL,NULL,'yaml',NULL,''),
(3,'orders.yaml','DEFAULT_GROUP','shop:\n  greeting: \'${salutation} from orders\'\n','5c9ce18979f7cc4979daf9b69bfd6829','2026-01-05 09:00:00','2026-01-05 09:00:00','nacos','127.0.0.1','','dev',NULL,NULL,NULL,'yaml',NULL,''),
(4,'stock.yaml','DEFAULT_GROUP','shop:\n  greeting: \'${salutation} from stock\'\n','4d9f0c36ca20aff4383ba95eff3aacd5','2026-01-05 09:00:00','2026-01-05 09:00:00','nacos','127.0.0.1','','dev',NULL,NULL,NULL,'yaml',NULL,'');
UNLOCK TABLES;

LOCK TABLES `tenant_info` WRITE;
INSERT INTO `tenant_info` VALUES (1,'1','dev','Development','开发环境','nacos',1767603600000,1767603600000);
UNLOCK TABLES;
